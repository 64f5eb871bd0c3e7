// The commands for dead jobs: `queue dead`, `queue retry` and `queue discard`.
import type { DeadSelection } from '../../admin/queues/dead-letter.ts'
import { countSelectedJobs, type DeadJob, discardLoss, listDeadJobs, previewDeadJobs } from '../../admin/queues/list-dead-jobs.ts'
import { findQueue } from '../../admin/queues/queue.ts'
import { discardDeadJobs, retryQueue } from '../../admin/queues/retry-queue.ts'
import type { RecordDecoder } from '../../client/records/decoded-record.ts'
import { confirmLoss } from './confirm-loss.ts'
import { type Context, usageError } from './context.ts'
import { counted, table } from './output.ts'
import { decoderFor } from './record-decoder.ts'
import type { DecodeFlags } from './schemas.ts'

interface SelectionFlags extends DecodeFlags {
  readonly match?: string
  readonly all?: boolean
}

export interface DeadFlags extends SelectionFlags {
  readonly limit?: number
  readonly cursor?: string
}

export interface ChangeFlags extends SelectionFlags {
  readonly dryRun: boolean
  readonly compact?: boolean
}

const cellCharsMax = 60

export async function list(context: Context, name: string, ids: readonly string[], flags: DeadFlags): Promise<void> {
  const decoder = await decoderFor(context, flags)
  const page = await listDeadJobs(context.client, name, {
    selection: selectionOf(ids, flags, decoder),
    limit: flags.limit,
    cursor: flags.cursor,
    // Programs read the JSON output, so it is decoded only on request.
    decoder: context.flags.output === 'table' || flags.decode === true ? decoder : undefined,
  })
  const { jobs, cursor } = page
  context.print(page, () => {
    if (context.flags.output === 'name') return jobs.map((it) => it.id)
    if (ids.length > 0) return jobs.flatMap((it) => ['', ...detailsOf(it)]).slice(1)
    const rows = jobs.map((it) => [it.id, timeOf(it), it.attempts, cellOf(it.error), cellOf(it.key), cellOf(it.value)])
    return table(['ID', 'DIED', 'ATTEMPTS', 'ERROR', 'KEY', 'VALUE'], rows)
  })
  if (page.warning !== undefined) context.note(page.warning)
  if (cursor !== null) context.note(`There are more dead jobs. For the next page, pass --cursor ${cursor}`)
}

export async function retry(context: Context, name: string, ids: readonly string[], flags: ChangeFlags): Promise<void> {
  const { client } = context
  const selection = selectionOf(ids, flags, await decoderFor(context, flags))
  if (flags.dryRun) {
    const dead = await countSelectedJobs(client, await findQueue(client, name), selection)
    return context.print({ name, dead, retried: 0 }, () => [`Would retry up to ${counted(dead, 'dead job')} of queue ${name}.`])
  }
  const onProgress = (retried: number, total: number): void => {
    if (retried < total) context.progress(`Retried ${retried} of up to ${counted(total, 'dead job')}.`)
  }
  const result = await retryQueue(client, name, { selection, onProgress })
  const { deadLetterTopic, withoutCopy, foreign } = result
  if (foreign > 0) context.note(`Left ${counted(foreign, 'record')} of other groups or topics in ${deadLetterTopic}.`)
  if (withoutCopy > 0) {
    context.note(`Warning: cannot retry ${counted(withoutCopy, 'dead letter')} without a copy of the job.`)
    context.note(
      `Those whose jobs are still in topic ${name} stay, with the jobs' offsets in their headers: ${context.commandLine('consume', deadLetterTopic, '--from', 'start', '-o', 'json')}`,
    )
  }
  context.print(result, () => [`Retried ${counted(result.retried, 'dead job')} of queue ${name}.`])
}

export async function discard(context: Context, name: string, ids: readonly string[], flags: ChangeFlags): Promise<void> {
  const { client } = context
  const { dryRun, compact = false } = flags
  const selected = selectionOf(ids, flags, await decoderFor(context, flags))
  const onlyCompacts = compact && selected === 'all' && flags.all !== true
  const selection = onlyCompacts ? { ids: [] } : selected
  if ((selection === 'all') !== (flags.all === true))
    throw usageError('Select the dead jobs in one way: by ids, with --match, or with --all.')
  const queue = await findQueue(client, name)
  const { jobs, bound } = await previewDeadJobs(client, queue, selection)
  const question = `Discard these dead jobs of queue ${name}?`
  if (!onlyCompacts) await confirmLoss(context, discardLoss(queue, jobs), { subject: name, question, dryRun })
  const loss = discardLoss(queue, dryRun ? jobs : (await discardDeadJobs(client, name, selection, { compact, bound })).discarded)
  context.print({ name, discarded: dryRun ? 0 : loss.records, loss }, () => [
    `${dryRun ? 'Would discard up to' : 'Discarded'} ${counted(loss.records, 'dead job')} of queue ${name}.`,
    ...(compact ? [`${dryRun ? 'Would compact' : 'Compacted'} its dead letters in ${queue.deadLetterTopic}.`] : []),
  ])
}

function selectionOf(ids: readonly string[], { match }: SelectionFlags, decoder: RecordDecoder | undefined): DeadSelection {
  if (match === undefined) return ids.length > 0 ? { ids } : 'all'
  if (ids.length > 0) throw usageError('Pass either ids or --match.')
  if (match === '') throw usageError('The text of --match is empty, so it would select every dead job.')
  return { match, decoder }
}

function detailsOf(job: DeadJob): string[] {
  const rows = [
    ['Job:', job.id],
    ['Died:', timeOf(job)],
    ['Attempts:', job.attempts],
    ['Key:', job.key],
    ['Value:', job.value],
    ...job.headers.map((it) => ['Header:', `${it.key}=${it.value ?? ''}`]),
    ['Error:', job.error],
  ]
  return [...table([], rows), ...(job.stack?.split('\n') ?? [])]
}

/** `toJSON` gives null for a timestamp beyond the range of dates. */
function timeOf({ diedAt }: DeadJob): string | null {
  return new Date(diedAt).toJSON()
}

export function cellOf(text: string | null): string | null {
  if (text === null) return null
  return (text.length > cellCharsMax ? `${text.slice(0, cellCharsMax - 1)}…` : text).replace(/\s+/g, ' ')
}
