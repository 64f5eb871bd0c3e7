// The state of a change that the user has confirmed. A request cannot be withdrawn, so no state after `ready` offers to cancel it.
//
// ready → running → overdue. A response ends both: with success, with a refusal (→ ready), or without a known outcome (→ unknown).
import { useEffect, useRef, useState } from 'preact/hooks'
import { type ApiError, toApiError } from '../lib/api.ts'
import { reportLateOutcome } from './late-outcomes.tsx'

/** After this time without a response, the user may leave the dialog. */
const OVERDUE_MS = 15_000

interface Change {
  readonly state: 'ready' | 'running' | 'overdue' | 'unknown'
  readonly error?: ApiError
}

export function useChange(title: string) {
  const [change, setChange] = useState<Change>({ state: 'ready' })
  const isMounted = useRef(true)
  useEffect(() => () => void (isMounted.current = false), [])

  const start = async (apply: () => Promise<unknown>, onApplied: () => void): Promise<void> => {
    // A successful change may remove its own dialog. Otherwise the user has closed an overdue one, or used the browser's history.
    let mayHaveLeft = false
    const onNavigation = () => (mayHaveLeft = true)
    const timer = setTimeout(() => {
      mayHaveLeft = true
      setChange({ state: 'overdue' })
    }, OVERDUE_MS)
    addEventListener('popstate', onNavigation)
    setChange({ state: 'running' })
    const error = await apply().then(() => undefined, toApiError)
    clearTimeout(timer)
    removeEventListener('popstate', onNavigation)
    if (error === undefined) return mayHaveLeft && !isMounted.current ? reportLateOutcome({ title }) : onApplied()
    if (isMounted.current) setChange({ state: error.isOutcomeUnknown ? 'unknown' : 'ready', error })
    // A caller that replaces the dialog after a refusal shows the refusal itself.
    else if (mayHaveLeft || error.isOutcomeUnknown) reportLateOutcome({ title, error })
  }
  return { ...change, start }
}
