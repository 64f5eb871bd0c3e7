import { useEffect, useState } from 'preact/hooks'
import { visible } from '../lib/format.ts'
import { Button } from './button.tsx'

const FEEDBACK_MS = 1500

export function CopyButton({ text, label = 'Copy' }: { text: string; label?: string }) {
  const [result, setResult] = useState<string>()
  useEffect(() => {
    const timer = setTimeout(() => setResult(undefined), FEEDBACK_MS)
    return () => clearTimeout(timer)
  }, [result])
  // Browsers offer the clipboard only to HTTPS and loopback pages.
  if (!isSecureContext) return null
  const copy = () =>
    void navigator.clipboard.writeText(text).then(
      () => setResult('Copied'),
      () => setResult('Not copied'),
    )
  return (
    <Button small variant="quiet" onClick={copy}>
      <span aria-live="polite">{result ?? label}</span>
    </Button>
  )
}

export function Command({ command }: { command: string }) {
  return (
    <div class="command">
      <code>{visible(command, { multiline: true })}</code>
      <CopyButton text={command} />
    </div>
  )
}
