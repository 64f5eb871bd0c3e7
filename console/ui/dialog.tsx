import type { ComponentChildren } from 'preact'
import { useEffect, useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { type ApiError, toApiError } from '../lib/api.ts'
import { visible } from '../lib/format.ts'
import { Button } from './button.tsx'
import { Command } from './command.tsx'
import { TextField } from './fields.tsx'
import { Loading, Notice } from './states.tsx'
import { useChange } from './use-change.ts'
import { useClusterName } from '../lib/cluster.ts'

interface DialogProps {
  readonly title: string
  readonly onClose: () => void
  /** Called for a submit button in the body or the footer, and for Enter in a field. */
  readonly onSubmit?: () => void
  /** Escape does not close the dialog. */
  readonly isLocked?: boolean
  readonly footer?: ComponentChildren
  readonly children: ComponentChildren
}

/** A modal dialog, open while it is rendered. The browser keeps the focus inside, and returns it on closing. */
export function Dialog({ title, onClose, onSubmit, isLocked = false, footer, children }: DialogProps) {
  const element = useRef<HTMLDialogElement>(null)
  const titleId = useId()
  useLayoutEffect(() => {
    const dialog = element.current
    dialog?.showModal()
    return () => dialog?.close()
  }, [])
  const Frame = onSubmit === undefined ? 'div' : 'form'
  const submit = (event: Event) => {
    event.preventDefault()
    event.stopPropagation()
    onSubmit?.()
  }
  const closed = () => {
    // The browser reports the closing of a removed dialog too, when another dialog may have taken its place.
    if (element.current?.isConnected !== true) return
    // Not every browser supports `closedby`.
    if (isLocked) element.current.showModal()
    else onClose()
  }
  return (
    <dialog ref={element} class="dialog" aria-labelledby={titleId} closedby={isLocked ? 'none' : undefined} onClose={closed}>
      <Frame class="dialog-frame" onSubmit={submit}>
        <h2 id={titleId}>{visible(title)}</h2>
        <div class="dialog-body stack">{children}</div>
        <footer class="row">{footer ?? <Button onClick={onClose}>Close</Button>}</footer>
      </Frame>
    </dialog>
  )
}

interface ConfirmProps<Preview> {
  readonly title: string
  readonly confirmLabel: string
  readonly commandLabel?: string
  readonly danger?: boolean | undefined
  /** A name that the user must type before an irreversible change. */
  readonly typeToConfirm?: string | undefined
  readonly preview: () => Promise<Preview>
  readonly impact: (preview: Preview) => ComponentChildren
  readonly apply: (preview: Preview) => Promise<unknown>
  /** The title of the notice about a change whose outcome is unknown. */
  readonly unknownOutcome?: string
  readonly onDone?: (() => void) | undefined
  readonly onClose: () => void
}

function ChangeStatus({ change: { state, error }, unknownOutcome }: { change: ReturnType<typeof useChange>; unknownOutcome: string }) {
  if (state === 'overdue')
    return (
      <Notice tone="warn" title="The change has no result yet.">
        Closing this dialog does not cancel it. The page will show the result.
      </Notice>
    )
  if (error === undefined) return null
  const message = visible(error.message, { multiline: true })
  if (state !== 'unknown') return <Notice tone="bad">{message}</Notice>
  return (
    <Notice tone="warn" title={unknownOutcome}>
      Check the result before you repeat it. {message}
    </Notice>
  )
}

/** Shows the impact of a change and its equivalent command, and applies the change once it is confirmed. */
export function ConfirmDialog<Preview extends { readonly command: string; readonly warning?: string | undefined }>(
  props: ConfirmProps<Preview>,
) {
  const { title, confirmLabel, danger, typeToConfirm, unknownOutcome = 'The change may have been applied.', onClose } = props
  const name = useClusterName()
  const [preview, setPreview] = useState<Preview>()
  const [error, setError] = useState<ApiError>()
  const change = useChange(title)
  const [typed, setTyped] = useState('')
  useEffect(() => void props.preview().then(setPreview, (thrown: unknown) => setError(toApiError(thrown))), [])

  const { state } = change
  const isRunning = state === 'running'
  const busy = isRunning || state === 'overdue'
  const ready = preview !== undefined && state !== 'unknown' && (typeToConfirm === undefined || typed === typeToConfirm)
  const confirm = () => {
    if (!ready || busy) return
    const onApplied = () => {
      onClose()
      props.onDone?.()
    }
    void change.start(() => props.apply(preview), onApplied)
  }
  const footer = (
    <>
      {name !== null && (
        <span class="dialog-cluster">
          Cluster <strong>{name}</strong>
        </span>
      )}
      <Button disabled={isRunning} onClick={onClose}>
        {state === 'ready' || isRunning ? 'Cancel' : 'Close'}
      </Button>
      <Button type="submit" variant={danger ? 'danger' : 'primary'} changes={[]} disabled={!ready} busy={busy}>
        {confirmLabel}
      </Button>
    </>
  )
  return (
    <Dialog title={title} onClose={onClose} onSubmit={confirm} isLocked={isRunning} footer={footer}>
      {preview === undefined && error === undefined && <Loading label="Checking the impact" />}
      {preview !== undefined && (
        <>
          <div class="stack">{props.impact(preview)}</div>
          {preview.warning !== undefined && <Notice tone="warn">{visible(preview.warning)}</Notice>}
          <div class="field">
            <span class="label">{props.commandLabel ?? 'Equivalent command'}</span>
            <Command command={preview.command} />
          </div>
          {typeToConfirm !== undefined && (
            <TextField
              label={
                <>
                  Type <code>{visible(typeToConfirm)}</code> to confirm
                </>
              }
              value={typed}
              onValue={setTyped}
              mono
              autofocus
            />
          )}
        </>
      )}
      {error !== undefined && <Notice tone="bad">{visible(error.message, { multiline: true })}</Notice>}
      <ChangeStatus change={change} unknownOutcome={unknownOutcome} />
    </Dialog>
  )
}
