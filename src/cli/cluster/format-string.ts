// The format strings of `consume --format`, which are those of `kcat -f`.
import type { ConsumedRecord } from '../../client/records/topic-record.ts'
import { usageError } from './context.ts'

/** Prepares a key, value or header for the output. */
type Show = (bytes: Buffer) => Buffer
type Part = (record: ConsumedRecord, show: Show) => Buffer | string

const placeholders: Readonly<Record<string, Part>> = {
  '%t': ({ topic }) => topic,
  '%p': ({ partition }) => String(partition),
  '%o': ({ offset }) => String(offset),
  '%T': ({ timestamp }) => String(timestamp),
  '%k': ({ key }, show) => (key === null ? '' : show(key)),
  '%K': ({ key }) => String(key?.length ?? -1),
  '%s': ({ value }, show) => (value === null ? '' : show(value)),
  '%S': ({ value }) => String(value?.length ?? -1),
  '%R': ({ value }) => {
    const length = Buffer.alloc(4)
    length.writeInt32BE(value?.length ?? -1)
    return length
  },
  '%h': ({ headers }, show) =>
    joined(headers.flatMap(({ key, value }, at) => [at === 0 ? '' : ',', show(key), '=', value === null ? 'NULL' : show(value)])),
  '%%': () => '%',
}
const escapes: Readonly<Record<string, string>> = { '\\n': '\n', '\\r': '\r', '\\t': '\t', '\\\\': '\\' }

/** Without `escape`, keys, values and headers keep their exact bytes. @throws CommandError for an invalid format */
export function compileFormat(format: string, escape: Show | null): (record: ConsumedRecord) => Buffer {
  const tokens: readonly string[] = format.match(/\\x[\da-fA-F]{2}|[%\\].?|[^%\\]+/gsu) ?? []
  if (escape !== null && tokens.includes('%R'))
    throw usageError('%R in --format prints a binary length, so it needs a pipe, a file or --raw.')
  const parts = tokens.map(partOf)
  const show: Show = escape ?? ((bytes) => bytes)
  return (record) => joined(parts.map((part) => part(record, show)))
}

function partOf(token: string): Part {
  if (token.startsWith('%')) return placeholders[token] ?? refuse(token, Object.keys(placeholders))
  const literal = token.startsWith('\\') ? unescaped(token) : Buffer.from(token)
  return () => literal
}

function unescaped(token: string): Buffer {
  if (/^\\x../.test(token)) return Buffer.from(token.slice(2), 'hex')
  return Buffer.from(escapes[token] ?? refuse(token, [...Object.keys(escapes), '\\xNN']))
}

function refuse(token: string, known: readonly string[]): never {
  throw usageError(`Unknown '${token}' in --format. Use one of ${known.join(' ')}.`)
}

function joined(parts: readonly (Buffer | string)[]): Buffer {
  return Buffer.concat(parts.map((it) => (typeof it === 'string' ? Buffer.from(it) : it)))
}
