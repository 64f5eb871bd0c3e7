import { createInterface } from 'node:readline'
import { AdminError } from '../../network/client/admin-error.ts'
import type { Terminal } from './terminal.ts'

/** Reads one line from the terminal. Rejects with CANCELLED on Ctrl-C or the end of input. */
export function ask(
  { stdin, stderr }: Terminal,
  question: string,
  { signal, isSecret = false }: { readonly signal: AbortSignal; readonly isSecret?: boolean },
): Promise<string> {
  // In terminal mode, readline turns off the terminal's echo, and without an output it echoes nothing itself.
  const lines = createInterface({ input: stdin, terminal: isSecret, signal })
  stderr.write(question)
  return new Promise((resolve, reject) => {
    let reply: string | null = null
    lines.once('line', (line) => {
      reply = line
      lines.close()
    })
    lines.once('close', () => {
      if (isSecret || reply === null) stderr.write('\n')
      if (reply === null) reject(new AdminError('CANCELLED', 'The operation was cancelled.'))
      else resolve(reply)
    })
  })
}
