import { AdminError } from '../../admin/admin-error.ts'
import { Producer, RecordRefusedError } from '../../admin/records/producer.ts'
import { parseJsonRecord } from '../../admin/records/record-json.ts'
import { InvalidRecordError, type RawHeader, type RecordToProduce } from '../../admin/records/topic-record.ts'
import { exitCodes } from '../../node/exit-codes.ts'
import type { Codec } from '../../protocol/records/batch-header.ts'
import { CommandError, type Context, usageError } from './context.ts'
import { LineSplitter } from './lines.ts'
import { counted } from './output.ts'

export interface ProduceFlags {
  readonly input: 'text' | 'json'
  readonly key?: string
  readonly keySeparator?: string
  readonly header: readonly string[]
  readonly partition?: number
  readonly keepPartition?: boolean
  readonly compression: Codec
}

const lineBytesMax = 128 * 1024 * 1024

export async function produce(context: Context, topic: string, flags: ProduceFlags): Promise<void> {
  const parse = lineParser(flags)
  const { signal, terminal } = context
  const stopReading = (): void => void terminal.stdin.destroy()
  // After an interrupt, the lines that were read are still written.
  const client = context.newClient()
  signal.addEventListener('abort', client.close)
  const producer = await Producer.open(client, { topic, codec: flags.compression, onFailure: stopReading })
  signal.removeEventListener('abort', client.close)
  signal.addEventListener('abort', stopReading)
  try {
    producer.checkPartition(flags.partition ?? 0)
  } catch (error) {
    throw error instanceof InvalidRecordError ? new CommandError(`Cannot produce to topic ${topic}: ${error.message}.`) : error
  }
  if (terminal.stdin.isTTY === true) context.note('Type one record per line, and end with Ctrl-D.')

  const lines = new LineSplitter(lineBytesMax)
  const append = (line: Buffer): void => {
    const record = parse(line)
    if (record !== null) producer.append(record, lines.lineNumber)
  }
  let failure: unknown = null
  try {
    for await (const chunk of terminal.stdin as AsyncIterable<Buffer>) {
      for (const line of lines.push(chunk)) append(line)
      await producer.send()
      if (terminal.stderr.isTTY === true && terminal.stdin.isTTY !== true)
        context.progress(`${counted(producer.writtenCount, 'record')} written`)
    }
    for (const line of lines.end()) append(line)
  } catch (error) {
    failure = error
  }
  const interrupted = new CommandError('Interrupted.', exitCodes.interrupted)
  // A failure of the producer concerns an earlier line, and is the reason why the input was closed.
  failure = await producer.flush().then(
    () => (signal.aborted ? interrupted : failure),
    (error: unknown) => error,
  )
  if (failure !== null) {
    const message = `${describeFailure(failure, lines.lineNumber)} ${describeCounts(producer)}`
    throw new CommandError(message, failure === interrupted ? exitCodes.interrupted : exitCodes.failed)
  }
  if (context.flags.output === 'json') context.print({ topic, records: producer.writtenCount }, () => [])
  else if (terminal.stderr.isTTY === true) context.note(`Wrote ${counted(producer.writtenCount, 'record')} to ${topic}.`)
}

function describeFailure(failure: unknown, lineNumber: number): string {
  if (failure instanceof InvalidRecordError) return `Invalid input on line ${lineNumber}: ${failure.message}.`
  if (failure instanceof RecordRefusedError) return `The broker refused line ${failure.recordId}. ${failure.message}`
  if (failure instanceof AdminError || failure instanceof CommandError) return failure.message
  return `Cannot produce: ${failure instanceof Error ? failure.message : String(failure)}.`
}

function describeCounts({ writtenCount, inDoubtCount }: Producer): string {
  const doubt = inDoubtCount === 0 ? '' : `; ${inDoubtCount} more may have been written`
  return `${counted(writtenCount, 'record')} ${writtenCount === 1 ? 'was' : 'were'} written${doubt}.`
}

/** The parser returns null for a line that is skipped, and throws InvalidRecordError. */
function lineParser({
  input,
  keySeparator,
  partition,
  keepPartition = false,
  ...flags
}: ProduceFlags): (line: Buffer) => RecordToProduce | null {
  const key = flags.key === undefined ? null : Buffer.from(flags.key)
  const headers = flags.header.map(parseHeader)
  if (input === 'json') {
    if (keySeparator !== undefined) throw usageError('--key-separator cannot be used with --input json.')
    return (line) => {
      if (line.every((byte) => byte === 0x20 || byte === 0x09)) return null
      const record = parseJsonRecord(line)
      if (keepPartition && record.partition === undefined)
        throw new InvalidRecordError('"partition" is missing, and --keep-partition needs it')
      return {
        ...record,
        key: record.key ?? key,
        headers: [...record.headers, ...headers],
        partition: keepPartition ? record.partition : partition,
      }
    }
  }
  if (keepPartition) throw usageError('--keep-partition needs --input json.')
  if (keySeparator === undefined) return (value) => ({ key, value, headers, partition })
  const separator = Buffer.from(keySeparator)
  return (line) => {
    const at = line.indexOf(separator)
    if (at < 0) throw new InvalidRecordError(`the key separator ${JSON.stringify(keySeparator)} is missing`)
    return { key: line.subarray(0, at), value: line.subarray(at + separator.length), headers, partition }
  }
}

function parseHeader(text: string): RawHeader {
  const at = text.indexOf('=')
  if (at < 0) throw usageError(`Invalid header '${text}': expected name=value.`)
  return { key: Buffer.from(text.slice(0, at)), value: Buffer.from(text.slice(at + 1)) }
}
