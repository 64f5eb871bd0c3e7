import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, hasCode } from '../../network/client/admin-error.ts'
import { describeConfigs } from '../../network/client/configs.ts'
import { moverGroupOf, pausedKey } from '../../protocol/queues/job-timers.ts'
import { changeConfigs } from '../propagation.ts'
import { findQueue } from './queue.ts'

/** The leaders of a paused queue deliver no jobs. Resuming also frees the delayed jobs that a killed purge has left paused. */
export async function setQueuePaused(client: AdminClient, name: string, paused: boolean): Promise<{ changed: boolean }> {
  await findQueue(client, name)
  let changed = false
  for (const groupId of paused ? [name] : [name, moverGroupOf(name)]) {
    const differs = (await isGroupPaused(client, groupId)) !== paused
    // The broker that responded may lag behind a recent change, so the queue's own group is always written.
    if (differs || groupId === name) await setGroupPaused(client, groupId, paused)
    changed ||= differs
  }
  return { changed }
}

/** False if the user may not describe the group's configuration. */
export async function isGroupPaused(client: AdminClient, groupId: string): Promise<boolean> {
  const [group] = await describeConfigs(client, [{ type: 'group', name: groupId }], { keys: [pausedKey], ignoreForbidden: true })
  return group?.configs[0]?.value?.trim().toLowerCase() === 'true'
}

export async function setGroupPaused(client: AdminClient, groupId: string, paused: boolean): Promise<void> {
  const change = paused ? ({ operation: 'set', value: 'true' } as const) : ({ operation: 'delete' } as const)
  try {
    await changeConfigs(client, { type: 'group', name: groupId, changes: [{ name: pausedKey, ...change }] })
  } catch (error) {
    if (!hasCode(error, 'INVALID_CONFIG') || !error.configKeys.includes(pausedKey)) throw error
    throw new AdminError(error.code, `${error.message} A pause needs Odradek on every node.`)
  }
}
