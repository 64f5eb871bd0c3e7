import { remoteHistoryLoss } from '../../admin/loss/other-losses.ts'
import type { RecordLoss } from '../../admin/loss/record-loss.ts'
import { discardRemoteHistories, takeOverRemoteStore } from '../../admin/remote-history.ts'
import { confirmLoss } from './confirm-loss.ts'
import { CommandError, type Context } from './context.ts'

export interface TieringFlags {
  readonly dryRun: boolean
}

export async function takeOver(context: Context, { dryRun }: TieringFlags): Promise<void> {
  const histories = await takeOverRemoteStore(context.client, { validateOnly: true })
  const [id] = histories
  if (id !== undefined && !dryRun) {
    await context.confirm(`Take over the remote store from history ${id}? If that cluster still runs, its uploads stop.`)
    await takeOverRemoteStore(context.client)
  }
  context.print({ histories, dryRun }, () => {
    if (id === undefined) return ['No other history owns the remote store.']
    return [
      `${dryRun ? 'Would take' : 'Took'} over the remote store from history ${id}.`,
      `Its records stay for "odradek tiering restore --history ${id}", and "health" reports them until "odradek tiering discard".`,
    ]
  })
}

export async function discard(context: Context, topic: string | undefined, { dryRun }: TieringFlags): Promise<void> {
  const preview = () => discardRemoteHistories(context.client, { topic, validateOnly: true })
  const found = await preview()
  const histories = found.names
  const place = `${topic === undefined ? 'history ' : ''}${histories.join(', ')}`
  const subject = `the remote records of ${place}`
  let counts = 0
  // The records that a copy of the cluster protects include every later upload.
  const count = async (): Promise<RecordLoss> => {
    const latest = counts++ === 0 ? found : await preview()
    if (latest.names.join() !== histories.join())
      throw new CommandError('The histories in the remote store have changed meanwhile. Nothing was changed. Repeat the command.')
    return remoteHistoryLoss(place, histories.length === 0 ? { ...latest, records: 0 } : latest)
  }
  const loss = await confirmLoss(context, count, {
    subject: topic,
    question: `Discard ${subject} for good?`,
    dryRun,
    onlyForLoss: histories.length === 0,
  })
  if (histories.length > 0 && !dryRun) await discardRemoteHistories(context.client, { topic })
  context.print({ histories, dryRun, loss }, () => [
    histories.length === 0 ? 'The remote store keeps no such history.' : `${dryRun ? 'Would discard' : 'Discarded'} ${subject}.`,
  ])
}
