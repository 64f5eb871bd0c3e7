import { type Epoch, NO_EPOCH } from '../../../base/units.ts'
import type { ClusterImage } from '../../image.ts'
import { isEmptyLastIsr, type LastIsr, lastIsrTag, noLastIsr } from '../../last-isr.ts'
import { type PartitionImage, uncleanEpochTag } from '../../partition-image.ts'
import type { MetadataRecord } from '../../record-types.ts'
import type { TopicImage } from '../../topics-image.ts'
import { verified, withChecksum } from './checksum.ts'
import {
  ifReadable,
  type JsonObject,
  numberIn,
  numbersIn,
  objectOf,
  parseObject,
  recordAt,
  stringIn,
  stringsIn,
  ZnodeError,
} from './json.ts'
import { nameOf, partOf, paths } from './paths.ts'
import type { Znode, ZnodeTree } from './znode-tree.ts'

/**
 * A topic is stored in three places. As in Kafka, `/brokers/topics/<t>` has the assignment, and `…/partitions/<p>/state` the leader and
 * ISR. `/odradek/topics/<t>/<p>` has the fields that Kafka's ZooKeeper mode lacks: partition epoch, directories and eligible leader
 * replicas. It also repeats the others under a checksum, so that a partition survives any change to Kafka's znodes. An older release that
 * changes the partition drops that copy, so the copy is never out of date.
 */

export function topicPath(name: string): string {
  return `${paths.topics}/${partOf(name)}`
}

/** The parent znode of the fields that Kafka's layout lacks. */
export function extrasPath(name: string): string {
  return `${paths.partitions}/${partOf(name)}`
}

/** TopicZNode version 3. */
export function topicText(topic: TopicImage): string {
  const lists = (of: (partition: PartitionImage) => readonly number[], all: boolean) =>
    Object.fromEntries(
      topic.partitions.flatMap((it) => (it === undefined || (!all && of(it).length === 0) ? [] : [[it.partition, of(it)]])),
    )
  return JSON.stringify({
    removing_replicas: lists((it) => it.removingReplicas, false),
    partitions: lists((it) => it.replicas, true),
    topic_id: topic.id,
    adding_replicas: lists((it) => it.addingReplicas, false),
    version: 3,
  })
}

export function* partitionZnodes(name: string, partition: PartitionImage, controllerEpoch: Epoch): Iterable<Znode> {
  yield [statePath(name, String(partition.partition)), stateText(partition, controllerEpoch)]
  yield [`${extrasPath(name)}/${partition.partition}`, extrasText(partition)]
}

/** TopicPartitionStateZNode version 1. `controller_epoch` is the epoch of the controller that writes it. */
function stateText(partition: PartitionImage, controllerEpoch: Epoch): string {
  const { leader, ...others } = stateFields(partition)
  return JSON.stringify({ controller_epoch: controllerEpoch, leader, version: 1, ...others })
}

function stateFields({ leader, leaderEpoch, isr, leaderRecoveryState }: PartitionImage) {
  return { leader, leader_epoch: leaderEpoch, isr, leader_recovery_state: leaderRecoveryState }
}

function extrasText(partition: PartitionImage): string {
  const { topicId, replicas, addingReplicas, removingReplicas, lastIsr } = partition
  return withChecksum(
    JSON.stringify({
      version: 1,
      partition_epoch: partition.partitionEpoch,
      directories: partition.directories,
      eligible_leader_replicas: partition.eligibleLeaderReplicas,
      last_known_elr: partition.lastKnownElr,
      ...(partition.uncleanEpoch >= 0 && { unclean_epoch: partition.uncleanEpoch }),
      ...(partition.lossyEpoch !== partition.uncleanEpoch && { lossy_epoch: partition.lossyEpoch }),
      ...(!isEmptyLastIsr(lastIsr) && {
        last_isr: { complete: lastIsr.complete, presumed: lastIsr.presumed, in_doubt: lastIsr.isInDoubt },
      }),
      copy: { topic_id: topicId, replicas, adding: addingReplicas, removing: removingReplicas, ...stateFields(partition) },
    }),
  )
}

/** @throws ZnodeError */
export function* topicRecords(tree: ZnodeTree): Iterable<MetadataRecord> {
  for (const part of tree.namesBelow(paths.topics)) yield* recordsOfTopic(tree, nameOf(`${paths.topics}/${part}`))
}

function* recordsOfTopic(tree: ZnodeTree, name: string): Iterable<MetadataRecord> {
  const path = topicPath(name)
  const topic = parseObject(path, textAt(tree, path))
  const topicId = stringIn(path, topic, 'topic_id')
  yield recordAt(path, 'topic', { name, topicId })
  const replicas = objectOf(path, topic['partitions'])
  const indexes = Object.keys(replicas).sort((a, b) => Number(a) - Number(b))
  for (const index of indexes)
    yield recordAt(statePath(name, index), 'partition', { ...kafkaFields(tree, name, index, topic), ...extrasAt(tree, name, index) })
}

function statePath(name: string, index: string): string {
  return `${topicPath(name)}/partitions/${index}/state`
}

function kafkaFields(tree: ZnodeTree, name: string, index: string, topic: JsonObject) {
  const path = topicPath(name)
  const listed = (key: string) => {
    const lists = objectOf(path, topic[key] ?? {})
    return Object.hasOwn(lists, index) ? numbersIn(path, lists, index) : []
  }
  const state = statePath(name, index)
  return {
    partitionId: Number(index),
    topicId: stringIn(path, topic, 'topic_id'),
    replicas: listed('partitions'),
    removingReplicas: listed('removing_replicas'),
    addingReplicas: listed('adding_replicas'),
    ...stateIn(state, parseObject(state, textAt(tree, state))),
  }
}

function stateIn(path: string, state: JsonObject) {
  return {
    isr: numbersIn(path, state, 'isr'),
    leader: numberIn(path, state, 'leader'),
    leaderRecoveryState: numberIn(path, state, 'leader_recovery_state'),
    leaderEpoch: numberIn(path, state, 'leader_epoch'),
  }
}

function extrasAt(tree: ZnodeTree, name: string, index: string) {
  const path = `${extrasPath(name)}/${index}`
  const extras = parseObject(path, textAt(tree, path))
  const epochIn = (key: string) => (extras[key] === undefined ? undefined : numberIn(path, extras, key))
  return {
    partitionEpoch: numberIn(path, extras, 'partition_epoch'),
    directories: stringsIn(path, extras, 'directories'),
    eligibleLeaderReplicas: numbersIn(path, extras, 'eligible_leader_replicas'),
    lastKnownElr: numbersIn(path, extras, 'last_known_elr'),
    ...lastIsrTag(storedLastIsr(path, extras), uncleanEpochTag(epochIn('unclean_epoch') ?? NO_EPOCH, epochIn('lossy_epoch'))),
  }
}

function storedLastIsr(path: string, extras: JsonObject): LastIsr {
  if (extras['last_isr'] === undefined) return noLastIsr
  const stored = objectOf(path, extras['last_isr'])
  return {
    complete: numbersIn(path, stored, 'complete'),
    presumed: numbersIn(path, stored, 'presumed'),
    isInDoubt: stored['in_doubt'] === true,
  }
}

/** Null if the copy is missing or was changed. */
function copiedFields(tree: ZnodeTree, name: string, index: string) {
  const path = `${extrasPath(name)}/${index}`
  const text = verified(tree.get(path))
  if (text === undefined) return null
  const copy = objectOf(path, parseObject(path, text)['copy'])
  return {
    partitionId: Number(index),
    topicId: stringIn(path, copy, 'topic_id'),
    replicas: numbersIn(path, copy, 'replicas'),
    removingReplicas: numbersIn(path, copy, 'removing'),
    addingReplicas: numbersIn(path, copy, 'adding'),
    ...stateIn(path, copy),
  }
}

/** Raises a partition epoch that is lost above any that a broker can have seen. */
const partitionEpochGap = 100_000

/**
 * Reads a topic whose znodes may be damaged, each partition from its copy or else from Kafka's znodes. Returns no record if a partition is
 * in neither, or if the topic never had a partition state. `held` may be behind. @throws ZnodeError
 */
export function salvagedTopic(tree: ZnodeTree, name: string, held: ClusterImage): readonly MetadataRecord[] {
  const path = topicPath(name)
  const topic = ifReadable(() => parseObject(path, textAt(tree, path))) ?? {}
  const fieldsOf = (index: string) => copiedFields(tree, name, index) ?? ifReadable(() => kafkaFields(tree, name, index, topic))
  const topicId = fieldsOf('0')?.topicId
  const names = new Set([...tree.namesBelow(extrasPath(name)), ...tree.namesBelow(`${path}/partitions`)])
  const partitions = [...names]
    .filter((it) => /^(0|[1-9]\d*)$/.test(it))
    .flatMap((it) => fieldsOf(it) ?? [])
    .filter((it) => it.topicId === topicId && it.replicas.length > 0)
    .sort((a, b) => a.partitionId - b.partitionId)
  if (topicId === undefined || partitions.at(-1)?.partitionId !== partitions.length - 1) return []
  const records = partitions.map((fields) => {
    const index = String(fields.partitionId)
    const text = tree.get(`${extrasPath(name)}/${index}`)
    const isChanged = text?.includes('"copy"') === true && verified(text) === undefined
    const extras = isChanged ? null : ifReadable(() => extrasAt(tree, name, index))
    const known = held.partition(topicId, fields.partitionId)
    const directories = known?.replicas.join() === fields.replicas.join() ? known.directories : []
    // The last election may have been unclean, so followers set aside what they truncate.
    const substitute = {
      partitionEpoch: (known?.partitionEpoch ?? 0) + partitionEpochGap,
      directories,
      ...uncleanEpochTag(fields.leaderEpoch),
    }
    return recordAt(path, 'partition', { ...fields, ...(extras ?? substitute) })
  })
  return [recordAt(path, 'topic', { name, topicId }), ...records]
}

function textAt(tree: ZnodeTree, path: string): string {
  const text = tree.get(path)
  if (text === undefined) throw new ZnodeError(path, 'is missing')
  return text
}
