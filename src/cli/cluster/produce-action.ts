import { AdminError } from '../../network/client/admin-error.ts'
import { Producer, RecordRefusedError } from '../../network/client/records/producer.ts'
import { InvalidRecordError } from '../../network/client/records/topic-record.ts'
import { exitCodes, StartProblem } from '../../node/exit-codes.ts'
import { toByteEncodedStream } from '../../node/text-encoding.ts'
import type { Codec } from '../../protocol/records/batch-header.ts'
import { CommandError, type Context } from './context.ts'
import { counted } from './output.ts'
import { type InputFlags, RecordReader } from './record-reader.ts'

export interface ProduceFlags extends InputFlags {
  readonly compression: Codec
}

export async function produce(context: Context, topic: string, flags: ProduceFlags): Promise<void> {
  const reader = new RecordReader(flags, (it) => context.note(it))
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

  const onUtf16 = (): void => {
    if (flags.input === 'text') context.note('The input is UTF-16, and is converted to UTF-8. Pass --raw to keep its bytes.')
  }
  const chunks: AsyncIterable<Buffer> = flags.raw === true ? terminal.stdin : toByteEncodedStream('standard input', terminal.stdin, onUtf16)
  let failure: unknown = null
  try {
    for await (const chunk of chunks) {
      for (const record of reader.push(chunk)) producer.append(record, reader.lineNumber)
      await producer.send()
      if (terminal.stderr.isTTY === true && terminal.stdin.isTTY !== true)
        context.progress(`${counted(producer.writtenCount, 'record')} written`)
    }
    for (const record of reader.end()) producer.append(record, reader.lineNumber)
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

function describeFailure(failure: unknown, lineNumber: number): string {
  if (failure instanceof InvalidRecordError) return `Invalid input on line ${lineNumber}: ${failure.message}.`
  if (failure instanceof RecordRefusedError) return `The broker refused line ${failure.recordId}. ${failure.message}`
  if (failure instanceof AdminError || failure instanceof CommandError || failure instanceof StartProblem) return failure.message
  return `Cannot produce: ${failure instanceof Error ? failure.message : String(failure)}.`
}

function describeCounts({ writtenCount, inDoubtCount }: Producer): string {
  const doubt = inDoubtCount === 0 ? '' : `; ${inDoubtCount} more may have been written`
  return `${counted(writtenCount, 'record')} ${writtenCount === 1 ? 'was' : 'were'} written${doubt}.`
}
