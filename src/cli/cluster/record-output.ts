import { recordJsonLine } from '../../admin/records/record-json.ts'
import type { ConsumedRecord } from '../../client/records/topic-record.ts'
import { type Context, usageError } from './context.ts'
import { compileFormat } from './format-string.ts'
import { recordText } from './record-text.ts'

export interface OutputFlags {
  readonly format?: string
  readonly keySeparator?: string
  readonly raw?: boolean
  readonly nullText?: string
}

export function recordFormatter(
  context: Context,
  { raw = false, keySeparator, format, nullText }: OutputFlags,
): (records: readonly ConsumedRecord[]) => string | Buffer {
  if (context.flags.output === 'json') {
    if (raw || keySeparator !== undefined) throw usageError('--raw and --key-separator cannot be used with --output json.')
    if (format !== undefined) throw usageError('--format cannot be used with --output json.')
    return (records) => records.map((it) => `${recordJsonLine(it)}\n`).join('')
  }
  const escape = !raw && context.terminal.stdout.isTTY === true ? escaper(context) : null
  if (format !== undefined) {
    if (!format.includes('%')) throw usageError("--format needs a placeholder, as in '%k %s\\n'. For JSON, pass --output json.")
    const bytesOf = compileFormat(format, escape)
    return (records) => Buffer.concat(records.map(bytesOf))
  }
  const [forNull, lineFeed] = [Buffer.from(nullText ?? (escape === null ? '' : 'null')), Buffer.from('\n')]
  const separator = keySeparator === undefined ? null : Buffer.from(keySeparator)
  const show = (bytes: Buffer | null): Buffer => (bytes === null ? forNull : (escape?.(bytes) ?? bytes))
  const partsOf = ({ key, value }: ConsumedRecord): Buffer[] =>
    separator === null ? [show(value), lineFeed] : [show(key), separator, show(value), lineFeed]
  return (records) => Buffer.concat(records.flatMap(partsOf))
}

/** Notes the first escape on stderr. */
function escaper(context: Context): (bytes: Buffer) => Buffer {
  let hasNoted = false
  return (bytes) => {
    const { text, isEscaped } = recordText(bytes)
    if (!isEscaped) return bytes
    if (!hasNoted) context.note('Control characters and binary data are escaped. A pipe, a file or --raw gets the exact bytes.')
    hasNoted = true
    return Buffer.from(text)
  }
}
