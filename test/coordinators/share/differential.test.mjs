// @tier integration
// Compares the responses to raw share-group requests with recorded ones from Apache Kafka. To record them:
//   CLUSTER=kafka node test/coordinators/share/differential.test.mjs --record
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { compareWithKafka } from '../groups/recorded-responses.mjs'
import { properties as groupProperties, replay } from '../groups/replay.mjs'
import { ErrorCode } from '../../rig/build.mjs'
import { underTest } from '../../rig/cluster.mjs'
import { root } from '../../rig/peers.mjs'
import { acknowledgements } from './sequences/acknowledgements.mjs'
import { acquisition } from './sequences/acquisition.mjs'
import { groupIds } from './sequences/group-ids.mjs'
import { membership } from './sequences/membership.mjs'
import { offsets } from './sequences/offsets.mjs'
import { sessions } from './sequences/sessions.mjs'
import { queue, Session } from './sequences/steps.mjs'

const properties = {
  ...groupProperties,
  'group.share.max.size': 3,
  'group.share.delivery.count.limit': 5,
  'group.share.min.session.timeout.ms': 1000,
  'group.share.min.heartbeat.interval.ms': 200,
  'group.share.min.record.lock.duration.ms': 1000,
  'group.share.assignment.interval.ms': 0,
  ...(underTest === 'kafka' ? { 'group.share.assignor.offload.enable': 'false' } : {}),
  'share.coordinator.state.topic.num.partitions': 3,
  'share.coordinator.state.topic.replication.factor': 1,
  'share.coordinator.state.topic.min.isr': 1,
  'transaction.state.log.num.partitions': 1,
  'transaction.state.log.replication.factor': 1,
  'transaction.state.log.min.isr': 1,
}

/** The first share group creates __share_group_state. No sequence should wait for that. */
const warmUp = { name: 'warm-up', steps: [...queue([1]), new Session('a').open()] }

/** Only Odradek sends the field QueueFeatures, and shortens the heartbeat interval of a member that awaits its first partitions. */
function withoutExtensions({ unknownTags: _private, ...ours }, kafka) {
  const isShortened = ours.heartbeatIntervalMs >= 50 && ours.heartbeatIntervalMs < kafka.heartbeatIntervalMs
  return isShortened && !ours.assignment?.topicPartitions.length ? { ...ours, heartbeatIntervalMs: kafka.heartbeatIntervalMs } : ours
}

/** Where Kafka names broker 0 in epoch 0 for lack of a leader hint, Odradek must say -1. */
function withKafkaLeaderHints(ours, kafka) {
  const adjusted = structuredClone(ours)
  if (underTest === 'kafka') return adjusted
  for (const [topicAt, { partitions = [] }] of (adjusted.responses ?? []).entries()) {
    for (const [at, partition] of partitions.entries()) {
      const hint = kafka.responses?.[topicAt]?.partitions?.[at]?.currentLeader
      if (!isDeepStrictEqual(hint, { leaderId: 0, leaderEpoch: 0 })) continue
      assert.deepEqual(partition.currentLeader, { leaderId: -1, leaderEpoch: -1 })
      partition.currentLeader = hint
    }
  }
  return adjusted
}

/** A full group's refusal must have Kafka's text, and then name the setting. */
function withKafkaSizeRefusal(ours, kafka) {
  if (underTest === 'kafka' || ours.errorCode !== ErrorCode.GROUP_MAX_SIZE_REACHED) return ours
  assert.match(ours.errorMessage, / because of group\.share\.max\.size=3\./)
  return { ...ours, errorMessage: ours.errorMessage.slice(0, kafka.errorMessage?.length) }
}

compareWithKafka("share group responses match Kafka's", {
  file: join(root, 'test', 'coordinators', 'share', 'kafka-responses.json'),
  subjects: { membership, sessions, acquisition, acknowledgements, offsets, 'group ids': groupIds },
  properties,
  prepare: (port, topicIds) => replay(port, warmUp, 'warm-up', topicIds),
  adjust: (ours, kafka) => [withoutExtensions, withKafkaLeaderHints, withKafkaSizeRefusal].reduce((it, adjust) => adjust(it, kafka), ours),
  concurrency: 10,
})
