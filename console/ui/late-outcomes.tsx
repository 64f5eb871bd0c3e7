// The outcomes of confirmed changes whose dialog was gone when the response arrived.
import type { ApiError } from '../lib/api.ts'
import { visible } from '../lib/format.ts'
import { Store, useStore } from '../lib/store.ts'
import { Button } from './button.tsx'
import { Notice } from './states.tsx'

interface LateOutcome {
  /** The dialog's title. */
  readonly title: string
  /** Undefined after a success. */
  readonly error?: ApiError
}

const outcomes = new Store<readonly LateOutcome[]>([])

export function reportLateOutcome(outcome: LateOutcome): void {
  outcomes.set([...outcomes.value, outcome])
}

function verdictOf({ error }: LateOutcome) {
  if (error === undefined) return ['ok', 'The change was applied.'] as const
  return error.isOutcomeUnknown ? (['warn', 'The change may have been applied.'] as const) : (['bad', 'The change failed.'] as const)
}

export function LateOutcomes() {
  const all = useStore(outcomes)
  return (
    <>
      {all.map((outcome, index) => {
        const [tone, verdict] = verdictOf(outcome)
        const dismiss = (
          <Button small variant="quiet" onClick={() => outcomes.set(all.filter((it) => it !== outcome))}>
            Dismiss
          </Button>
        )
        return (
          <Notice key={index} tone={tone} title={visible(outcome.title)} actions={dismiss}>
            <p>
              {verdict} {visible(outcome.error?.message ?? '')}
            </p>
          </Notice>
        )
      })}
    </>
  )
}
