import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, hasCode } from '../../network/client/admin-error.ts'
import { fetchOffsets } from '../../network/client/group-offsets.ts'
import { moverGroupOf, timersPendingKey, timerTopicOf } from '../../protocol/queues/job-timers.ts'
import { unknownSetting } from '../../protocol/queues/layout.ts'
import { deleteGroup } from '../groups/delete-group.ts'
import { findGroup } from '../groups/describe-group.ts'
import { listGroups } from '../groups/list-groups.ts'
import { changeConfigs } from '../propagation.ts'
import { deleteTopic } from '../topic-changes.ts'
import { describeTopics, type TopicDescription } from '../topics.ts'
import { isGroupPaused, setGroupPaused } from './pause-queue.ts'
import { findQueue, findTopic, layoutOf, type Queue, withDeadLetterTopics } from './queue.ts'
import { findVisibleTimerTopic, lookUpTimerTopic } from './timer-topic.ts'

export interface QueueDeletion extends Queue {
  /** Omits a dead-letter topic that other groups may use, or that is a queue itself. */
  readonly topics: readonly TopicDescription[]
  readonly groupIds: readonly string[]
  readonly groupKeys: readonly string[]
  /** Present if the deletion may leave the timer topic. */
  readonly warning?: string
}

/** Changes nothing. Rejects if the queue has workers. */
export async function planQueueDeletion(client: AdminClient, name: string): Promise<QueueDeletion> {
  const { deadLetterTopic, group } = await findQueue(client, name)
  const found = await lookUpTimerTopic(client, name)
  const timers = found === 'forbidden' ? null : found
  const layout = layoutOf({ name, deadLetterTopic }, () => (found === 'forbidden' ? unknownSetting : found !== null))
  const { workers, retry, movers } = layout.groups
  const findMovers = layout.timerTopic === null ? findLeftoverGroup : findGroup
  const moverGroups = await Promise.all(movers.map((it) => findMovers(client, it)))
  const otherGroups = await Promise.all([...workers, ...retry].map((it) => findGroup(client, it)))
  const groups = [...otherGroups, ...moverGroups].filter((it) => it !== null)
  const active = groups.find((it) => it.members.length > 0)
  if (active !== undefined)
    throw new AdminError('NON_EMPTY_GROUP', `Cannot delete queue ${name}: group ${active.groupId} has members. Stop its workers first.`)
  const names = (await describeTopics(client, null)).map((it) => it.name)
  const users = await withDeadLetterTopics(client, [...new Set([...names, ...(await listGroups(client)).map((it) => it.groupId)])])
  // The user may be unable to see the other groups, so the topic's name counts too.
  const isShared =
    !deadLetterTopic.endsWith(name) ||
    users.some((it) => it.name === deadLetterTopic || (it.name !== name && it.deadLetterTopic === deadLetterTopic))
  const topics = await Promise.all((isShared ? [name] : [name, deadLetterTopic]).map((it) => findTopic(client, it)))
  const groupIds = groups.map((it) => it.groupId)
  const plan = { name, deadLetterTopic, topics: [...topics, timers].filter((it) => it !== null), groupIds, groupKeys: group.ownKeys }
  if (!layout.unknownParts.includes('timerTopic')) return plan
  const warning =
    `You may not describe topic ${timerTopicOf(name)}. If it exists, it stays, and a later queue ${name} inherits its delayed jobs. ` +
    'Ask an administrator to delete it.'
  return { ...plan, warning }
}

/** An interrupted deletion can leave the movers' group without its topic. A group that is in use belongs to another application. */
async function findLeftoverGroup(client: AdminClient, groupId: string): ReturnType<typeof findGroup> {
  const group = await findGroup(client, groupId).catch((error: unknown) => {
    if (!hasCode(error, 'GROUP_AUTHORIZATION_FAILED')) throw error
    return null
  })
  if (group === null || group.type === 'share' || group.members.length > 0) return null
  return (await fetchOffsets(client, groupId)).length === 0 ? group : null
}

/** The group's settings go last, so that a repeated call finds the rest of an interrupted one. */
export async function deleteQueue(client: AdminClient, { name, topics, groupIds, groupKeys }: QueueDeletion): Promise<void> {
  // The timer topic goes first, so that no sender can add a delayed job to a queue that is half deleted.
  const timers = topics.filter((it) => it.name === timerTopicOf(name))
  if (groupKeys.includes(timersPendingKey)) {
    // Until the key is gone, a sender can still cause the topic's creation.
    await changeConfigs(client, { type: 'group', name, changes: [{ name: timersPendingKey, operation: 'delete' }] })
    const created = timers.length === 0 ? await findVisibleTimerTopic(client, name) : null
    if (created !== null) timers.push(created)
  }
  for (const topic of new Set([...timers, ...topics])) await deleteTopic(client, topic)
  // A broker's mover may have joined after the plan, and leaves only when it sees the deletion.
  for (const groupId of new Set([...groupIds, ...timers.map(() => moverGroupOf(name))])) {
    const attempt = (): Promise<unknown> =>
      deleteGroup(client, groupId).then(
        () => null,
        (error: unknown) => error,
      )
    const error = await client.retrying({ retry: groupId === moverGroupOf(name) }, attempt, (it) => hasCode(it, 'NON_EMPTY_GROUP'))
    // A group without members may go with its last offsets.
    if (error instanceof Error && !hasCode(error, 'GROUP_ID_NOT_FOUND')) throw error
  }
  if (await isGroupPaused(client, moverGroupOf(name))) await setGroupPaused(client, moverGroupOf(name), false)
  await changeConfigs(client, { type: 'group', name, changes: groupKeys.map((key) => ({ name: key, operation: 'delete' })) })
}
