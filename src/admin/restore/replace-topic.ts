// A restore that replaces an existing topic, and can keep that topic under another name.
import type { Millis } from '../../base/units.ts'
import { brokerText, mergeLayers } from '../../config/layers.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { isRestoredFrom } from '../../protocol/restored-topic-id.ts'
import { briefWait } from '../brief-wait.ts'
import { checkCountBound, type LossBound } from '../loss/bound.ts'
import { isHarmless, lossOf, type RecordLoss } from '../loss/record-loss.ts'
import { brokerLayers, deletedRetentionKey } from '../loss/setting-loss.ts'
import { orReason } from '../loss/stored-records.ts'
import { countTopicLoss, recountDeleted } from '../loss/topic-loss.ts'
import { createTopic } from '../topic-changes.ts'
import { describeTopics, type TopicDescription } from '../topics.ts'
import { listDeletedTopics } from './deleted-topics.ts'
import { existingTopic, type RestoredTopic, type RestoreOptions, restoreTopic } from './restore-topic.ts'

export interface ReplaceOptions extends RestoreOptions {
  /** Replaces an existing topic, and then restores that topic under this name. */
  readonly keepAs?: string | undefined
  /** The `countBound` of the preview's loss. `replacedId` identifies the topic. */
  readonly bound?: LossBound | undefined
}

export interface Replacement extends RestoredTopic {
  /** The records of the replaced topic, unless they are kept. */
  readonly loss: RecordLoss
  /** The topic that has the replaced topic's records. */
  readonly keptAs: string | null
}

const effect = 'Replacing the existing topic removes'
const erasure = `The brokers erase them permanently after ${deletedRetentionKey} (by default one hour), or sooner if a disk runs low.`
/** The brokers must keep the replaced topic's logs until its own restore has reserved them. */
const keptMsMin: Millis = 60_000

/**
 * Restores a topic, and accounts for the records of the topic that it replaces. The controller swaps the two in one step, so the replaced
 * topic's kept logs have every record that a running producer wrote. `keepAs` restores those logs, and a repeat continues with that step.
 */
export async function restoreAndCount(client: AdminClient, deletedName: string, options: ReplaceOptions): Promise<Replacement> {
  const { as: name = deletedName, keepAs, dryRun = false } = options
  const replace = options.replace === true || keepAs !== undefined
  const existing = replace ? await existingTopic(client, name) : undefined
  const replaced =
    existing === undefined || isRestoredFrom(existing.topicId, deletedName, options.id) ? [] : await describeTopics(client, [name])
  if (keepAs !== undefined && replaced.length > 0) await checkCanKeep(client, name, keepAs)
  const before = await countTopicLoss(client, keepAs === undefined ? replaced : [], { effect })
  checkCountBound(options.bound, before)
  const replacedId = options.replacedId === undefined ? (replaced[0]?.id ?? null) : options.replacedId
  const restored = await restoreTopic(client, deletedName, { ...options, replace, ...(replace && { replacedId, replacedLoss: before }) })
  if (keepAs !== undefined) return { ...restored, loss: before, keptAs: await keep(client, restored, replaced[0], keepAs, options) }
  if (restored.replacedId === null) return { ...restored, loss: lossOf(effect, []), keptAs: null }
  const loss = dryRun ? before : await recountDeleted(client, replaced, before, effect)
  return { ...restored, loss: isHarmless(loss) ? loss : { ...loss, message: `${loss.message} ${erasure}` }, keptAs: null }
}

async function checkCanKeep(client: AdminClient, name: string, keepAs: string): Promise<void> {
  await createTopic(client, { name: keepAs, partitions: 1, replicationFactor: 1 }, { validateOnly: true })
  await listDeletedTopics(client, { topics: [name], use: 'rename' })
  const brokers = await orReason(brokerLayers(client, ''))
  if ('reason' in brokers || brokers.every((it) => Number(brokerText(mergeLayers(it), deletedRetentionKey)) >= keptMsMin)) return
  throw new AdminError('INVALID_CONFIG', `Cannot keep topic ${name} as ${keepAs}: ${deletedRetentionKey} must be at least one minute.`)
}

/** Returns null if no topic was replaced. */
async function keep(
  client: AdminClient,
  { name, alreadyRestored }: RestoredTopic,
  replaced: TopicDescription | undefined,
  keepAs: string,
  { dryRun = false, allowLoss }: RestoreOptions,
): Promise<string | null> {
  if (replaced === undefined && !alreadyRestored) return null
  if (replaced !== undefined && dryRun) return keepAs
  const id = replaced === undefined ? await interruptedId(client, name, keepAs) : await awaitKept(client, replaced)
  if (id === null) return null
  try {
    // A refusal for an open transaction would leave the whole replaced topic to expire.
    const names = allowLoss === true || [...(allowLoss || []), `transactions:${name}`]
    await restoreTopic(client, name, { id, as: keepAs, dryRun, allowLoss: names })
    return keepAs
  } catch (error) {
    if (!(error instanceof AdminError) || error.code === 'CANCELLED') throw error
    const advice = 'Repeat the command while the brokers keep its files'
    throw new AdminError(
      error.code,
      `Topic ${name} is restored, but the replaced topic is not yet kept as ${keepAs}. ${advice}. ${error.message}`,
    )
  }
}

/** The replaced topic of an earlier run is the latest deleted one of its name. Undefined if that run has kept it, and null if there is none. */
async function interruptedId(client: AdminClient, name: string, keepAs: string): Promise<string | null | undefined> {
  const [restored, kept] = [await existingTopic(client, name), await existingTopic(client, keepAs)]
  if (kept !== undefined && isRestoredFrom(kept.topicId, name)) return undefined
  const { topics } = await listDeletedTopics(client, { topics: [name], use: 'rename' })
  return topics.find((it) => it.name === name && !isRestoredFrom(restored?.topicId ?? it.id, name, it.id))?.id ?? null
}

/** Each broker sets the replaced logs aside when it applies the swap. */
async function awaitKept(client: AdminClient, { id, partitions }: TopicDescription): Promise<string> {
  const replicas = partitions.flatMap((it) => it.replicas)
  await client.retrying(
    briefWait(client),
    () => listDeletedTopics(client),
    ({ topics, unavailable }) =>
      (topics.find((it) => it.id === id)?.replicas.length ?? 0) < replicas.filter((it) => !unavailable.includes(it)).length,
  )
  return id
}
