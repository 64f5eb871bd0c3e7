import type { ComponentChildren } from 'preact'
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
  const footer = (
    <>
      <Button onClick={onClose}>Cancel</Button>
      <Button variant="primary" type="submit" disabled={!isValid}>
        Review
      </Button>
    </>
  )
  return (
    <Dialog title={title} onClose={onClose} onSubmit={onReview} footer={footer}>
      {children}
    </Dialog>
  )
}
