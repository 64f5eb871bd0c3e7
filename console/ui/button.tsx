import type { ComponentChildren } from 'preact'
import { useReadOnly } from '../lib/session.ts'

interface ButtonProps {
  readonly variant?: 'primary' | 'danger' | 'quiet' | undefined
  readonly type?: 'button' | 'submit'
  readonly small?: boolean | undefined
  readonly busy?: boolean | undefined
  readonly disabled?: boolean | undefined
  /** The button changes the cluster, so a read-only console disables it. */
  readonly changes?: boolean | undefined
  readonly title?: string | undefined
  readonly 'aria-label'?: string | undefined
  readonly onClick?: (() => void) | undefined
  readonly children: ComponentChildren
}

export function Button({ variant, type = 'button', small, busy, disabled, changes, title, onClick, ...rest }: ButtonProps) {
  const forbidden = useReadOnly() && changes === true
  return (
    <button
      {...rest}
      type={type}
      class={`button ${variant ?? ''} ${small ? 'compact' : ''}`}
      disabled={forbidden || disabled}
      aria-busy={busy}
      title={forbidden ? 'The console is read-only.' : title}
      // A busy button is not disabled, because it would lose the focus.
      onClick={(event) => (busy ? event.preventDefault() : onClick?.())}
    />
  )
}
