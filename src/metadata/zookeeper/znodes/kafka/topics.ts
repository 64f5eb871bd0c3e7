import { NO_NODE, type NodeId, type Uuid } from '../../../../base/units.ts'
import { METADATA_VERSION_LATEST } from '../../../metadata-version.ts'
import { newRecord } from '../../../new-record.ts'
import { DIRECTORY_MIGRATING } from '../../../partition-image.ts'
import type { MetadataRecord } from '../../../record-types.ts'
import { type JsonObject, numberIn, numbersIn, objectOf, parseObject, stringIn } from '../json.ts'
import { paths } from '../paths.ts'
import type { ZnodeTree } from '../znode-tree.ts'
import type { Findings } from './findings.ts'

/**
 * Reads the topics. The cluster is stopped, so partitions get no leader; they keep their ISR, and their leader epoch is incremented.
 * @throws ZnodeError
 */
export function* topicRecords(tree: ZnodeTree, found: Findings): Iterable<MetadataRecord> {
  for (const name of tree.namesBelow(paths.topics)) {
    const path = `${paths.topics}/${name}`
    const topic = parseObject(path, tree.get(path) ?? '')
    if (tree.has(`/admin/delete_topics/${name}`)) {
      found.obstacles.push(`Topic ${name} is being deleted. Run the brokers until the deletion finishes.`)
    } else if (topic['topic_id'] === undefined) {
      found.obstacles.push(`Topic ${name} has no id. Start the brokers with inter.broker.protocol.version=2.8 or later, which assigns one.`)
    } else yield* recordsOfTopic(tree, name, path, topic)
  }
}

function* recordsOfTopic(tree: ZnodeTree, name: string, path: string, topic: JsonObject): Iterable<MetadataRecord> {
  const topicId = stringIn(path, topic, 'topic_id')
  yield newRecord('topic', METADATA_VERSION_LATEST, { name, topicId })
  const indexes = Object.keys(objectOf(path, topic['partitions'])).map(Number)
  for (const partition of indexes.sort((a, b) => a - b)) yield partitionRecord(tree, path, topic, topicId, partition)
}

function partitionRecord(tree: ZnodeTree, path: string, topic: JsonObject, topicId: Uuid, partitionId: number): MetadataRecord {
  const listed = (key: string): readonly NodeId[] => {
    const lists = objectOf(path, topic[key] ?? {})
    return Object.hasOwn(lists, partitionId) ? numbersIn(path, lists, String(partitionId)) : []
  }
  const replicas = listed('partitions')
  return newRecord('partition', METADATA_VERSION_LATEST, {
    partitionId,
    topicId,
    replicas,
    addingReplicas: listed('adding_replicas'),
    removingReplicas: listed('removing_replicas'),
    leader: NO_NODE,
    partitionEpoch: 0,
    directories: replicas.map(() => DIRECTORY_MIGRATING),
    ...stateOf(tree, `${path}/partitions/${partitionId}/state`, replicas),
  })
}

/** A partition that no controller has initialized has no state znode and no records. */
function stateOf(tree: ZnodeTree, path: string, replicas: readonly NodeId[]) {
  const text = tree.get(path)
  if (text === undefined) return { isr: replicas, leaderEpoch: 0, leaderRecoveryState: 0 }
  const state = parseObject(path, text)
  return {
    isr: numbersIn(path, state, 'isr'),
    leaderEpoch: numberIn(path, state, 'leader_epoch') + 1,
    leaderRecoveryState: state['leader_recovery_state'] === undefined ? 0 : numberIn(path, state, 'leader_recovery_state'),
  }
}
