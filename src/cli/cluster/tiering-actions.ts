import { discardRemoteHistories, takeOverRemoteStore } from '../../admin/remote-history.ts'
import type { Context } from './context.ts'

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
      `Its records stay for "odradek restore --history ${id}", and "health" reports them until "odradek tiering discard".`,
    ]
  })
}

export async function discard(context: Context, topic: string | undefined, { dryRun }: TieringFlags): Promise<void> {
  const histories = await discardRemoteHistories(context.client, { topic, validateOnly: true })
  const subject = `the remote records of ${topic === undefined ? 'history ' : ''}${histories.join(', ')}`
  if (histories.length > 0 && !dryRun) {
    await context.confirm(`Discard ${subject} for good?`)
    await discardRemoteHistories(context.client, { topic })
  }
  context.print({ histories, dryRun }, () => [
    histories.length === 0 ? 'The remote store keeps no such history.' : `${dryRun ? 'Would discard' : 'Discarded'} ${subject}.`,
  ])
}
