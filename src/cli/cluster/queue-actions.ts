import { checkSameTopics } from '../../admin/loss/bound.ts'
import { countTopicLoss, recountDeleted } from '../../admin/loss/topic-loss.ts'
import { createQueue } from '../../admin/queues/create-queue.ts'
import { deleteQueue, planQueueDeletion } from '../../admin/queues/delete-queue.ts'
import { describeQueue, listQueues, type QueueSummary } from '../../admin/queues/describe-queue.ts'
import { findQueues } from '../../admin/queues/queue.ts'
import type { Millis } from '../../base/units.ts'
import { type QueueRateLimit, rateLimitText } from '../../config/queue-rate-limit.ts'
import { confirmLoss, noteFinalLoss } from './confirm-loss.ts'
import type { Context } from './context.ts'
import { counted, table, timeUnits } from './output.ts'

export interface DryRunFlags {
  readonly dryRun: boolean
}

export interface CreateFlags extends DryRunFlags {
  readonly attempts?: number
  readonly backoff?: Millis
  readonly maxBackoff?: Millis
  readonly lockDuration?: Millis
  readonly keepFinished?: Millis
  readonly rateLimit?: QueueRateLimit
  readonly jobDelays?: true
  readonly partitions?: number
  readonly replicationFactor?: number
}

export async function create(context: Context, name: string, flags: CreateFlags): Promise<void> {
  const { attempts, partitions, replicationFactor, jobDelays, rateLimit, dryRun } = flags
  const times = {
    backoffMs: flags.backoff,
    maxBackoffMs: flags.maxBackoff,
    lockDurationMs: flags.lockDuration,
    keepFinishedMs: flags.keepFinished,
  }
  const wanted = { name, attempts, partitions, replicationFactor, jobDelays, rateLimit, ...times }
  const queue = await createQueue(context.client, wanted, { validateOnly: dryRun })
  for (const { message } of queue.missing) context.note(`Warning: ${message}`)
  if (queue.warning !== undefined) context.note(`Warning: ${queue.warning}`)
  context.print({ ...queue, created: queue.created && !dryRun }, () => [
    queue.created
      ? `${dryRun ? 'Would create' : 'Created'} queue ${name}, with dead-letter topic ${queue.deadLetterTopic}.`
      : `Queue ${name} already exists.`,
    ...(jobDelays === true && queue.timerTopic !== null ? [`Delayed jobs wait in topic ${queue.timerTopic}.`] : []),
  ])
}

export async function list(context: Context): Promise<void> {
  if (context.flags.output === 'name') {
    const names = (await findQueues(context.client)).map((it) => it.name)
    return context.print(names, () => names)
  }
  const queues = await listQueues(context.client)
  for (const { name } of queues.filter((it) => it.stalls.length > 0))
    context.note(`Warning: queue ${name} is stalled. For the cause, run: ${context.commandLine('queue', 'describe', name)}`)
  for (const { name } of queues.filter((it) => it.paused)) context.note(pauseText(context, name))
  context.print(queues, () =>
    table(
      ['NAME', 'WAITING', 'DELAYED', 'RUNNING', 'DEAD', 'OLDEST', 'WORKERS', 'RETRYING', 'FAILURE-RATE'],
      queues.map((it) => [
        it.name,
        it.waiting,
        delayedOf(it),
        it.running,
        it.dead,
        ageText(it.oldestAgeMs),
        it.workers,
        it.retrying,
        rateText(it),
      ]),
    ),
  )
}

export async function describe(context: Context, name: string): Promise<void> {
  const queue = await describeQueue(context.client, name)
  const { settings, archiving, lost, deadLetterTopic } = queue
  const bounded = (count: number | null) => (count && !queue.isExact ? `up to ${count}` : count)
  context.print(queue, () => [
    ...table(
      [],
      [
        ['Queue:', name],
        ['Waiting:', bounded(queue.waiting)],
        ['Delayed:', bounded(delayedOf(queue))],
        ['Retrying:', queue.retrying],
        ['Running:', queue.running],
        ['Dead:', queue.dead],
        ['Completed:', queue.completed],
        ['Failed attempts:', queue.failed],
        ['Failure rate:', describedRate(queue)],
        ['Oldest job:', ageText(queue.oldestAgeMs)],
        ['Workers:', queue.workers],
        ['Partitions:', queue.partitions],
        ['Attempts:', settings.attempts],
        ['Back-off:', durationText(settings.backoffMs)],
        ['Max back-off:', durationText(settings.maxBackoffMs)],
        ['Delay:', durationText(settings.delayMs)],
        ['Rate limit:', queue.rateLimit && rateLimitText(queue.rateLimit)],
        ['Lock duration:', durationText(settings.lockDurationMs)],
        ['Keep finished:', durationText(settings.keepFinishedMs)],
        ['Dead-letter topic:', deadLetterTopic],
        ['Timer topic:', queue.isTimerTopicPending ? `${queue.timerTopic} (created on first use)` : queue.timerTopic],
      ],
    ),
    ...(queue.paused ? [pauseText(context, name)] : []),
    ...(queue.blocked ? [`Behind an open transaction: ${queue.isExact ? '' : 'up to '}${counted(queue.blocked, 'waiting job')}.`] : []),
    ...queue.stalls.map((it) => `Warning: ${it.message}`),
    ...(archiving ? [`Not yet written to ${deadLetterTopic}: ${counted(archiving, 'dead job')}.`] : []),
    ...(lost ? [`Warning: retention or a deletion of records has removed up to ${counted(lost, 'unfinished job')}.`] : []),
    ...errorLines(context, queue),
  ])
}

export async function remove(context: Context, name: string, { dryRun }: DryRunFlags): Promise<void> {
  const { client } = context
  const plan = await planQueueDeletion(client, name)
  if (plan.warning !== undefined) context.note(`Warning: ${plan.warning}`)
  const topics = plan.topics.map((it) => it.name)
  const question = `Delete queue ${name} with all its jobs?`
  let loss = await confirmLoss(context, () => countTopicLoss(client, plan.topics), { subject: name, question, dryRun })
  if (!dryRun) {
    const previewedIds = plan.topics.map((it) => it.id)
    if (context.asks) checkSameTopics(previewedIds, (await planQueueDeletion(client, name)).topics)
    await deleteQueue(client, plan)
    loss = noteFinalLoss(context, loss, await recountDeleted(client, plan.topics, loss))
  }
  context.print({ name, topics, deleted: !dryRun, loss }, () => [
    `${dryRun ? 'Would delete' : 'Deleted'} queue ${name}${topics.length === 0 ? '' : ` (topics: ${topics.join(', ')})`}.`,
  ])
}

function pauseText(context: Context, name: string): string {
  return `Queue ${name} is paused. To resume it, run: ${context.commandLine('queue resume', name)}`
}

/** In the largest unit that is exact, as the options take it. */
function durationText(ms: Millis | null): string | null {
  if (ms === null) return null
  const [unit, size] = timeUnits.find((it) => ms > 0 && ms % it[1] === 0) ?? ['ms', 1]
  return `${ms / size}${unit}`
}

function errorLines({ client }: Context, { name, recentErrors, failureRate }: QueueSummary): string[] {
  if (recentErrors === null) return failureRate ? [`To see the errors, you need Read on topic ${name}.`] : []
  const rows = recentErrors.map((it) => [`${ageText(Math.max(0, client.ports.clock.wall() - it.lastAt))} ago`, it.count, it.message])
  return rows.length === 0 ? [] : ['', 'Recent errors:', ...table(['LAST', 'COUNT', 'MESSAGE'], rows)]
}

/** Tables show the retrying jobs apart. */
function delayedOf({ delayed, retrying }: QueueSummary): number | null {
  return delayed === null ? null : delayed - (retrying ?? 0)
}

function describedRate(queue: QueueSummary): string | null {
  if (queue.failureRate === null) return queue.hasUnseenFailures ? 'unknown, because a leader has changed' : null
  return `${rateText(queue)} ${queue.hasUnseenFailures ? 'without the attempts before a change of leader' : 'in the last 5m'}`
}

function rateText({ failureRate: rate, hasUnseenFailures }: QueueSummary): string | null {
  if (rate === null) return hasUnseenFailures ? 'unknown' : null
  return rate > 0 && rate < 0.01 ? '<1%' : `${Math.round(100 * rate)}%`
}

function ageText(ms: Millis | null): string | null {
  if (ms === null) return null
  const [unit, size] = timeUnits.find((it) => ms >= 2 * it[1]) ?? ['ms', 1]
  return `${Math.floor(ms / size)}${unit}`
}
