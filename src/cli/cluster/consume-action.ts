import { fstatSync } from 'node:fs'
import type { Position } from '../../network/client/records/positions.ts'
import { readRecords } from '../../admin/records/read-records.ts'
import { recordToJson } from '../../admin/records/record-json.ts'
import type { ConsumedRecord } from '../../network/client/records/topic-record.ts'
import { jsonText } from '../../base/json.ts'
import { type Millis, partitionName } from '../../base/units.ts'
import { type Context, usageError } from './context.ts'
import { counted } from './output.ts'
import { recordText } from './record-text.ts'

export interface ConsumeFlags {
  readonly from?: Position
  readonly maxRecords?: number
  readonly toEnd?: boolean
  readonly idleTimeout?: Millis
  readonly partition?: readonly number[]
  readonly isolationLevel: 'read_uncommitted' | 'read_committed'
  readonly keySeparator?: string
  readonly raw?: boolean
}

const decompressedBytesMax = 1024 * 1024 * 1024

export async function consume(context: Context, topic: string, flags: ConsumeFlags): Promise<void> {
  const { toEnd = false, from = { type: toEnd ? 'start' : 'end' }, idleTimeout = Infinity } = flags
  const format = formatter(context, flags)
  const { stdout, stderr } = context.terminal
  const pages = readRecords(context.client, {
    topic,
    from,
    toEnd,
    partitions: flags.partition,
    recordsMax: flags.maxRecords,
    readCommitted: flags.isolationLevel === 'read_committed',
    decompressedBytesMax,
  })
  let count = 0
  let activeAt: Millis | null = null
  for await (const { records, progress, reset } of pages) {
    if (activeAt === null && flags.from === undefined && !toEnd && stderr.isTTY === true)
      context.note('Waiting for new records. Pass --from start to read the existing ones.')
    if (reset !== undefined)
      context.note(
        `Offset ${reset.from} of ${partitionName(reset.topic, reset.partition)} is not in the log. Continuing at offset ${reset.to}.`,
      )
    if (records.length > 0) await context.write(format(records))
    count += records.length
    if (toEnd && stderr.isTTY === true && isFile(stdout))
      context.progress(`${counted(count, 'record')} read, ${progress.offsetsRemaining} to go`)
    if (activeAt === null || records.length > 0) activeAt = performance.now()
    else if (progress.offsetsRemaining === 0 && performance.now() - activeAt >= idleTimeout) return
  }
}

/** The reader of a pipe may write to the same terminal, where a progress line would mix with its output. */
function isFile(stream: object): boolean {
  return 'fd' in stream && typeof stream.fd === 'number' && fstatSync(stream.fd).isFile()
}

function formatter(context: Context, { raw = false, keySeparator }: ConsumeFlags): (records: readonly ConsumedRecord[]) => string | Buffer {
  if (context.flags.output === 'json') {
    if (raw || keySeparator !== undefined) throw usageError('--raw and --key-separator cannot be used with --output json.')
    return (records) => records.map((it) => `${jsonText(recordToJson(it))}\n`).join('')
  }
  if (raw) {
    const [empty, separator, lineFeed] = [Buffer.alloc(0), Buffer.from(keySeparator ?? ''), Buffer.from('\n')]
    const partsOf = ({ key, value }: ConsumedRecord) => [
      (keySeparator === undefined ? null : key) ?? empty,
      separator,
      value ?? empty,
      lineFeed,
    ]
    return (records) => Buffer.concat(records.flatMap(partsOf))
  }
  let hasNoted = false
  const textOf = (bytes: Buffer | null): string => {
    if (bytes === null) return 'null'
    const { text, isEscaped } = recordText(bytes)
    if (isEscaped && !hasNoted) context.note('Control characters and binary data are escaped. Use -o json or --raw for the exact bytes.')
    hasNoted ||= isEscaped
    return text
  }
  return (records) =>
    records.map(({ key, value }) => `${keySeparator === undefined ? '' : textOf(key) + keySeparator}${textOf(value)}\n`).join('')
}
