import { createReadStream } from 'node:fs'
import { addAbortSignal, type Readable } from 'node:stream'
import { messageOf } from '../../base/log-text.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { decodeText } from '../../node/user-files.ts'
import { type Context, usageError } from './context.ts'
import { escapeText } from './output.ts'
import { ask } from './prompt.ts'

const passwordBytesMax = 65_536
export const passphraseVariable = 'ODRADEK_BACKUP_PASSPHRASE'

/** A password is never an argument, because the process list and the shell's history would show it. */
export async function readPassword(context: Context, user: string, file: string | undefined): Promise<string> {
  const password = await givenPassword(context, user, file)
  // In cmd.exe, "echo secret > file" writes the space too.
  if (password !== password.trim()) context.note(`The password of ${user} starts or ends with a space, which is kept as part of it.`)
  return password
}

async function givenPassword({ terminal, signal }: Context, user: string, file: string | undefined): Promise<string> {
  if (file !== undefined && file !== '-') return readLine('password', createReadStream(file), file, signal)
  if (terminal.stdin.isTTY !== true) return readLine('password', terminal.stdin, 'standard input', signal)
  const password = await ask(terminal, `Password for ${escapeText(user)}: `, { signal, isSecret: true })
  if (password !== (await ask(terminal, 'Repeat the password: ', { signal, isSecret: true })))
    throw usageError('The passwords differ. Nothing was changed.')
  return password
}

/** A backup's passphrase. It is trimmed and normalized, so that it still decrypts after another editor or system has stored it. */
export async function readPassphrase({ terminal, signal }: Context, file: string | undefined): Promise<string | undefined> {
  const source = file === '-' ? 'standard input' : (file ?? passphraseVariable)
  const text =
    file === undefined
      ? terminal.env[passphraseVariable]
      : await readLine('passphrase', file === '-' ? terminal.stdin : createReadStream(file), source, signal)
  const passphrase = text?.normalize('NFKC').trim()
  if (passphrase === '' || /[\r\n]/.test(passphrase ?? '')) throw usageError(`Expected the passphrase as the only line of ${source}.`)
  return passphrase
}

/** Removes only a byte order mark, the line break and the blank lines after it. */
async function readLine(subject: string, stream: Readable, source: string, signal: AbortSignal): Promise<string> {
  let bytes = Buffer.alloc(0)
  try {
    for await (const chunk of addAbortSignal(signal, stream) as AsyncIterable<Buffer>) {
      bytes = Buffer.concat([bytes, chunk])
      if (bytes.length > passwordBytesMax) throw new Error(`it is longer than ${passwordBytesMax} bytes`)
    }
  } catch (error) {
    if (signal.aborted) throw new AdminError('CANCELLED', 'The operation was cancelled.')
    throw usageError(`Cannot read the ${subject} from ${source}: ${messageOf(error)}.`)
  }
  const [password = '', ...others] = decodeText(source, bytes).split('\n')
  if (password === '' || others.some((it) => it.trim() !== '')) throw usageError(`Expected the ${subject} as the only line of ${source}.`)
  return password
}
