// The commands that control the flow of a queue's jobs.
import { counted } from '../../admin/counted.ts'
import { setQueuePaused } from '../../admin/queues/pause-queue.ts'
import { previewPurge, purgeQueue } from '../../admin/queues/purge-queue.ts'
import { previewRetryNow, retryNow } from '../../admin/queues/retry-now.ts'
import { confirmLoss, noteFinalLoss } from './confirm-loss.ts'
import type { Context } from './context.ts'
import type { DryRunFlags } from './queue-actions.ts'

export async function pause(context: Context, name: string): Promise<void> {
  const { changed } = await setQueuePaused(context.client, name, true)
  context.print({ name, paused: true, changed }, () => [
    changed ? `Paused queue ${name}. Running jobs continue.` : `Queue ${name} is already paused.`,
  ])
}

export async function resume(context: Context, name: string): Promise<void> {
  const { changed } = await setQueuePaused(context.client, name, false)
  context.print({ name, paused: false, changed }, () => [changed ? `Resumed queue ${name}.` : `Queue ${name} is not paused.`])
}

export async function runRetrying(context: Context, name: string, { dryRun }: DryRunFlags): Promise<void> {
  const { retrying, warnings } = await (dryRun ? previewRetryNow : retryNow)(context.client, name)
  for (const it of warnings) context.note(`Warning: ${it}`)
  const jobs = retrying === null ? 'the retrying jobs' : counted(retrying, 'retrying job')
  context.print({ name, retried: !dryRun, retrying, warnings }, () => [
    `${dryRun ? 'Would end' : 'Ended'} the back-off of ${jobs} of queue ${name}.`,
  ])
}

export async function purge(context: Context, name: string, { dryRun }: DryRunFlags): Promise<void> {
  const { client } = context
  const question = `Delete all waiting and delayed jobs of queue ${name}?`
  const preview = await previewPurge(client, name)
  let loss = await confirmLoss(context, preview.loss, { subject: name, question, dryRun })
  if (!dryRun) {
    context.progress(`Purging queue ${name}.`)
    // A flag confirms no count. A script expects an empty queue, although delayed jobs move beyond the bound while the movers stop.
    const purged = await purgeQueue(client, name, context.asks ? preview.bound : undefined)
    if (context.asks && purged.message !== loss.message) context.note(purged.message)
    loss = context.asks ? purged : noteFinalLoss(context, loss, purged)
  }
  context.print({ name, purged: !dryRun, loss }, () => [`${dryRun ? 'Would purge' : 'Purged'} queue ${name}. Dead jobs stay.`])
}
