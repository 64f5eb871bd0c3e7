import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { Button, Dialog } from '../../ui/index.ts'

interface FormDialogProps {
  readonly title: string
  readonly isValid: boolean
  readonly onReview: () => void
  readonly onClose: () => void
  readonly children: ComponentChildren
}

/** The first step of a change. The caller then shows a ConfirmDialog. */
export function FormDialog({ title, isValid, onReview, onClose, children }: FormDialogProps) {
  // The browser reports the closing of a removed dialog too, when the next step has taken its place.
  const isMounted = useRef(true)
  useLayoutEffect(() => () => void (isMounted.current = false), [])
  const footer = (
    <>
      <Button onClick={onClose}>Cancel</Button>
      <Button variant="primary" type="submit" disabled={!isValid}>
        Review
      </Button>
    </>
  )
  return (
    <Dialog title={title} onClose={() => isMounted.current && onClose()} onSubmit={onReview} footer={footer}>
      {children}
    </Dialog>
  )
}
