import { countAbortLoss, countTransactionLoss } from '../../admin/loss/other-losses.ts'
import { describePartitions, nameOf, type PartitionScope } from '../../admin/topics.ts'
import {
  abortableTransaction,
  describeTransaction,
  fenceProducer,
  listTransactions,
  type Transaction,
} from '../../admin/transactions/coordinators.ts'
import { abortHanging, type AbortRequest, findHanging, planAbort, producerToFence } from '../../admin/transactions/hanging.ts'
import { describeProducers, type PartitionProducer } from '../../admin/transactions/producers.ts'
import type { Timestamp } from '../../base/units.ts'
import { confirmLoss } from './confirm-loss.ts'
import { CommandError, type Context, usageError } from './context.ts'
import { type Cell, table } from './output.ts'

export interface AbortFlags extends Partial<AbortRequest> {
  readonly force: boolean
  readonly dryRun: boolean
}

const producerColumns = ['TOPIC', 'PARTITION', 'PRODUCER-ID', 'EPOCH', 'START-OFFSET', 'LAST-TIMESTAMP']

export async function list(context: Context, state: string | undefined): Promise<void> {
  const all = await listTransactions(context.client, { states: state === undefined ? [] : [state] })
  const rows = all.map((it) => [it.transactionalId, it.state, it.producerId, it.coordinator, timeText(it.startedAt)])
  context.print(all, () => table(['TRANSACTIONAL-ID', 'STATE', 'PRODUCER-ID', 'COORDINATOR', 'STARTED'], rows))
}

export async function describe(context: Context, id: string): Promise<void> {
  const transaction = await describeTransaction(context.client, id)
  context.print(transaction, () => transactionLines(transaction))
}

export async function producers(context: Context, scope: PartitionScope): Promise<void> {
  const all = await describeProducers(context.client, await describePartitions(context.client, scope))
  context.print(all, () => table(producerColumns, all.map(producerCells)))
}

export async function hanging(context: Context, scope: PartitionScope): Promise<void> {
  const all = await findHanging(context.client, await describePartitions(context.client, scope))
  const rows = all.map((it) => [...producerCells(it), it.latest?.transactionalId ?? null])
  context.print(all, () => (all.length === 0 ? ['No transaction hangs.'] : table([...producerColumns, 'TRANSACTIONAL-ID'], rows)))
}

export async function abort(
  context: Context,
  id: string | undefined,
  { topic, partition, startOffset, force, dryRun }: AbortFlags,
): Promise<void> {
  if (id !== undefined && (topic ?? partition ?? startOffset) === undefined) return abortWhole(context, id, dryRun)
  if (id !== undefined || topic === undefined || partition === undefined || startOffset === undefined)
    throw usageError('Pass either a transactional id, or --topic, --partition and --start-offset.')
  return abortInPartition(context, { topic, partition, startOffset, force }, dryRun)
}

async function abortWhole(context: Context, id: string, dryRun: boolean): Promise<void> {
  const transaction = await abortableTransaction(context.client, id)
  if (transaction === null) return context.print({ transaction, aborted: false }, () => [`Producer ${id} has no open transaction.`])
  const preview = transactionLines(transaction)
  const question = `Abort the transaction of ${id}? Its producer is fenced, and must be restarted.`
  const loss = await confirmLoss(context, () => countTransactionLoss(context.client, transaction), { question, dryRun, preview })
  if (dryRun)
    return context.print({ transaction, aborted: false, loss }, () => [...preview, `Would fence producer ${id} and abort its transaction.`])
  if ((await abortableTransaction(context.client, id))?.startedAt !== transaction.startedAt)
    throw new CommandError(`The transaction of ${id} has ended meanwhile. Nothing was changed.`)
  await fenceProducer(context.client, transaction)
  context.print({ transaction, aborted: true, loss }, () => [`Fenced producer ${id}, which aborts its open transaction.`])
}

async function abortInPartition(context: Context, request: AbortRequest, dryRun: boolean): Promise<void> {
  const transaction = await planAbort(context.client, request)
  const subject = `the transaction at offset ${request.startOffset} of ${nameOf(request)}`
  const fenced = producerToFence(transaction)
  context.note('Warning: after the abort, read_committed consumers never receive these records, even if the producer once committed them.')
  if (fenced !== null) context.note(`The abort also fences producer ${fenced.transactionalId}. If it is running, it must be restarted.`)
  const preview = table(producerColumns, [producerCells(transaction)])
  const loss = await confirmLoss(context, () => countAbortLoss(context.client, [request]), {
    question: `Abort ${subject}?`,
    dryRun,
    preview,
  })
  if (!dryRun) await abortHanging(context.client, request)
  context.print({ transaction, aborted: !dryRun, loss }, () => [`${dryRun ? 'Would abort' : 'Aborted'} ${subject}.`])
}

function transactionLines(transaction: Transaction): string[] {
  return table(
    [],
    [
      ['Transactional id', transaction.transactionalId],
      ['State', transaction.state],
      ['Producer id', transaction.producerId],
      ['Producer epoch', transaction.producerEpoch],
      ['Started', timeText(transaction.startedAt)],
      ['Timeout', `${transaction.timeoutMs / 1000} s`],
      ['Partitions', transaction.partitions.map(nameOf)],
    ],
  )
}

function producerCells(it: PartitionProducer): Cell[] {
  return [it.topic, it.partition, it.producerId, it.producerEpoch, it.startOffset, timeText(it.lastTimestamp)]
}

/** A producer can choose a timestamp beyond the range of dates, for which `toJSON` returns null. */
function timeText(time: Timestamp | null): string | null {
  return time === null || time < 0 ? null : new Date(time).toJSON()
}
