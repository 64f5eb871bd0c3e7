import { hasClusterRegistry } from '../../admin/schema-registry/discovery.ts'
import { messageOf } from '../../base/log-text.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { TopicWriter, RecordRefusedError } from '../../client/records/topic-writer.ts'
import { InvalidRecordError, type RecordToProduce } from '../../client/records/topic-record.ts'
import { exitCodes } from '../../node/exit-codes.ts'
import type { Codec } from '../../protocol/records/batch-header.ts'
import { CommandError, type Context } from './context.ts'
import { counted } from './output.ts'
import { type InputFlags, RecordReader } from './record-reader.ts'
import type { EncodeFlags, RecordEncoder } from './schemas.ts'

export interface ProduceFlags extends InputFlags, EncodeFlags {
  readonly compression: Codec
}

export async function produce(context: Context, topic: string, flags: ProduceFlags): Promise<void> {
  let encoder = flags.encode === true ? await (await import('./schemas.ts')).openEncoder(context, topic, flags) : null
  const reader = new RecordReader(flags, (it) => context.note(it))
  const { signal, terminal } = context
  const stopReading = (): void => void terminal.stdin.destroy()
  // After an interrupt, the lines that were read are still written.
  const client = context.newClient()
  signal.addEventListener('abort', client.close)
  const producer = await TopicWriter.open(client, { topic, codec: flags.compression, onFailure: stopReading })
  // JSON and raw input serve as exact copies, so they are encoded only on request.
  const findsSchema = flags.encode === undefined && flags.raw !== true && flags.input === 'text' && !context.namesSchemaRegistry
  if (findsSchema && (await hasClusterRegistry(client))) encoder = await (await import('./schemas.ts')).findEncoder(context, topic)
  if (encoder !== null) reader.readFor(encoder)
  signal.removeEventListener('abort', client.close)
  signal.addEventListener('abort', stopReading)
  try {
    producer.checkPartition(flags.partition ?? 0)
  } catch (error) {
    throw error instanceof InvalidRecordError ? new CommandError(`Cannot produce to topic ${topic}: ${error.message}.`) : error
  }
  if (terminal.stdin.isTTY === true) context.note('Type one record per line, and end with Ctrl-D.')

  const append = async (records: Iterable<RecordToProduce>): Promise<void> => {
    if (encoder === null) for (const record of records) producer.append(record, reader.lineNumber)
    else await appendEncoded(producer, encoder, reader, records)
  }
  let failure: unknown = null
  try {
    for await (const chunk of terminal.stdin as AsyncIterable<Buffer>) {
      await append(reader.push(chunk))
      await producer.send()
      if (terminal.stderr.isTTY === true && terminal.stdin.isTTY !== true)
        context.progress(`${counted(producer.writtenCount, 'record')} written`)
    }
    await append(reader.end())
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
    const message = `${describeFailure(failure, reader.lineNumber)} ${describeCounts(producer)}`
    throw new CommandError(message, failure === interrupted ? exitCodes.interrupted : exitCodes.failed)
  }
  if (context.flags.output === 'json') context.print({ topic, records: producer.writtenCount }, () => [])
  else if (terminal.stderr.isTTY === true) context.note(`Wrote ${counted(producer.writtenCount, 'record')} to ${topic}.`)
}

/** Encodes the records together, because each call crosses threads. The records before an invalid line are still appended. */
async function appendEncoded(
  producer: TopicWriter,
  encoder: RecordEncoder,
  reader: RecordReader,
  input: Iterable<RecordToProduce>,
): Promise<void> {
  const records: RecordToProduce[] = []
  const lineNumbers: number[] = []
  let readFailure: InvalidRecordError | null = null
  try {
    for (const record of input) {
      records.push(record)
      lineNumbers.push(reader.lineNumber)
    }
  } catch (error) {
    if (!(error instanceof InvalidRecordError)) throw error
    readFailure = error
  }
  let count = 0
  try {
    for await (const record of encoder.encode(records)) {
      producer.append(record, lineNumbers[count] ?? 0)
      count += 1
    }
  } catch (error) {
    throw error instanceof InvalidRecordError ? new CommandError(describeFailure(error, lineNumbers[count] ?? 0)) : error
  }
  if (readFailure !== null) throw readFailure
}

function describeFailure(failure: unknown, lineNumber: number): string {
  if (failure instanceof InvalidRecordError) return `Invalid input on line ${lineNumber}: ${failure.message}.`
  if (failure instanceof RecordRefusedError) return `The broker refused line ${failure.recordId}. ${failure.message}`
  if (failure instanceof AdminError || failure instanceof CommandError) return failure.message
  return `Cannot produce: ${messageOf(failure)}.`
}

function describeCounts({ writtenCount, inDoubtCount }: TopicWriter): string {
  const doubt = inDoubtCount === 0 ? '' : `; ${inDoubtCount} more may have been written`
  return `${counted(writtenCount, 'record')} ${writtenCount === 1 ? 'was' : 'were'} written${doubt}.`
}
