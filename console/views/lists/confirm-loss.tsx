import type { ComponentProps } from 'preact'
import { useState } from 'preact/hooks'
import { toApiError } from '../../lib/api.ts'
import { visible } from '../../lib/format.ts'
import { ConfirmDialog, Notice } from '../../ui/index.ts'

interface BoundedPreview {
  readonly command: string
  readonly bound: string
}

type ConfirmLossProps<Preview extends BoundedPreview> = Omit<ComponentProps<typeof ConfirmDialog<Preview>>, 'apply'> & {
  readonly apply: (preview: Preview, bound: string | undefined) => Promise<unknown>
}

/**
 * Confirms a change that takes all records or none. If the count has risen since the preview, the dialog shows the new count and asks
 * again. That second confirmation has no bound, because a running producer raises the count each time.
 */
export function ConfirmLoss<Preview extends BoundedPreview>({ impact, apply, ...props }: ConfirmLossProps<Preview>) {
  const [refusal, setRefusal] = useState<string>()
  const applyWithinBound = (preview: Preview) =>
    apply(preview, preview.bound).catch((thrown: unknown) => {
      const { code, message } = toApiError(thrown)
      if (code === 'POLICY_VIOLATION') setRefusal(message)
      throw thrown
    })
  if (refusal === undefined) return <ConfirmDialog<Preview> key="first" {...props} impact={impact} apply={applyWithinBound} />
  return (
    <ConfirmDialog<Preview>
      key="second"
      {...props}
      impact={(it) => (
        <>
          <Notice tone="warn" title="If you confirm again, the change includes any records that are still being written.">
            {visible(refusal)}
          </Notice>
          {impact(it)}
        </>
      )}
      apply={(it) => apply(it, undefined)}
    />
  )
}
