// Makes mirror topics writable. The cluster completes a switch by itself, so these functions only start it and wait.
import { type Millis, type Offset, partitionName, type TopicPartition } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { awaitMirrors, type WaitOptions } from './await-mirrors.ts'
import { describeMirrors, type LinkDescription, type MirrorPartition, type MirrorTopic, selectLink } from './describe-mirrors.ts'
import { checkSameSource } from './links.ts'
import { alterMirror, inspectSource, named } from './requests.ts'

export interface SwitchOptions extends WaitOptions {
  /** Default: the link and all its topics. */
  readonly topics?: readonly string[] | undefined
}

export interface FailedOverPartition extends TopicPartition, Pick<MirrorPartition, 'switchOffset' | 'aborted'> {
  /** The source's last known end. Null if the leader had not reached the source. */
  readonly sourceHighWatermark: Offset | null
  /** A lower bound, because the source may have accepted more records since the last contact. */
  readonly missingRecords: number | null
  /** Records that the source accepted in this time before the failover may be missing. */
  readonly lagMs: Millis | null
}

export interface FailoverReport {
  readonly topics: readonly string[]
  readonly offsetsAgeMs: Millis | null
  readonly partitions: readonly FailedOverPartition[]
}

export async function promote(
  client: AdminClient,
  name: string,
  options: SwitchOptions & { readonly isSourceStopped?: boolean | undefined } = {},
): Promise<{ topics: string[] }> {
  const { topics: names = [], isSourceStopped = false } = options
  const { link, topics } = selectLink(await describeMirrors(client), name, names)
  if (topics.length === 0) throw new AdminError('INVALID_REQUEST', `Cannot promote: link ${name} has no mirror topics yet.`)
  // The controller would promote the other topics, and so split an application between the sites.
  const blocked = topics.find((it) => ['paused', 'failed', 'truncating'].includes(it.state))
  if (blocked !== undefined)
    throw new AdminError(
      'INVALID_REQUEST',
      `Cannot promote: topic ${blocked.name} is in the state ${blocked.state}. Resume it first, or select other topics.`,
    )
  if (topics.some((it) => it.state === 'mirroring')) {
    const source = await inspectSource(client, link)
    checkSameSource(link, source)
    if (!source.supportsMirroring && !isSourceStopped)
      throw new AdminError('INVALID_ARGUMENT', 'This source cannot be made read-only. Stop its producers, and pass --source-stopped.')
  }
  await alterMirror(client, { operation: 'promote', link: name, isSourceStopped, topics: named(names) })
  const versions = new Map(topics.map((it) => [it.name, it.version]))
  const switched = await awaitWritable(client, name, options, (topic) => {
    if (topic.state === 'promoting' || topic.version <= (versions.get(topic.name) ?? Infinity)) return
    const reason = topic.state === 'failed' ? `failed (${topic.problem}): ${topic.detail}` : 'was cancelled.'
    throw new AdminError('INVALID_REQUEST', `The promotion of topic ${topic.name} ${reason}`)
  })
  return { topics: switched.map((it) => it.name) }
}

export async function failover(client: AdminClient, name: string, options: SwitchOptions = {}): Promise<FailoverReport> {
  const { link, topics } = selectLink(await describeMirrors(client), name, options.topics)
  await alterMirror(client, { operation: 'failover', link: name, topics: named(options.topics ?? []) })
  const switched = await awaitWritable(client, name, options)
  return { topics: switched.map((it) => it.name), offsetsAgeMs: link.offsetsAgeMs, partitions: lossesOf(topics, switched) }
}

export function lossesOf(before: readonly MirrorTopic[], after: readonly MirrorTopic[]): FailedOverPartition[] {
  const earlier = new Map(before.map((it) => [it.name, it.partitions]))
  return after.flatMap(({ name: topic, partitions }) =>
    partitions.map(({ partition, switchOffset, aborted }) => {
      const { sourceHighWatermark = null, lagMs = null } = earlier.get(topic)?.[partition] ?? {}
      const missingRecords = sourceHighWatermark === null || switchOffset === null ? null : Math.max(0, sourceHighWatermark - switchOffset)
      return { topic, partition, switchOffset, sourceHighWatermark, missingRecords, lagMs, aborted }
    }),
  )
}

async function awaitWritable(
  client: AdminClient,
  name: string,
  options: SwitchOptions,
  checkPending?: (topic: MirrorTopic) => void,
): Promise<MirrorTopic[]> {
  const mirrors = await awaitMirrors(client, { ...options, topics: null, includeEpochs: true }, (all) => {
    const { link, topics } = selectLink(all, name, options.topics)
    return topics.flatMap((topic) => {
      // A fenced topic belongs to a later switch, away from this cluster.
      if (topic.state === 'fenced') return []
      if (topic.state === 'stopped') return unwritablePartitions(topic)
      checkPending?.(topic)
      return pendingReason(link, topic)
    })
  })
  return selectLink(mirrors, name, options.topics).topics.filter((it) => it.state === 'stopped')
}

function unwritablePartitions({ name, partitions }: MirrorTopic): string[] {
  return partitions
    .filter((it) => !it.isReady)
    .map((it) => `Partition ${partitionName(name, it.partition)} ${it.leader === null ? 'has no leader' : 'is not writable yet'}.`)
}

export function pendingReason({ problems }: LinkDescription, { name, state }: MirrorTopic): string {
  const problem = problems.find((it) => it.topic === name) ?? problems.find((it) => it.topic === '')
  return `Topic ${name} is ${state}. ${problem?.detail ?? ''}`.trimEnd()
}
