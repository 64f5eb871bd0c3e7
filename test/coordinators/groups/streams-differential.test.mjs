// @tier integration
// Sends the same sequences of raw streams group requests to Apache Kafka and to Odradek, and expects the same responses. To record
// Kafka's responses:
//   CLUSTER=kafka node test/coordinators/groups/streams-differential.test.mjs --record
import { join } from 'node:path'
import { root } from '../../rig/peers.mjs'
import { compareWithKafka } from './recorded-responses.mjs'
import { properties } from './replay.mjs'
import { streamsMembers } from './sequences/streams-members.mjs'
import { streamsTopologies } from './sequences/streams-topologies.mjs'

compareWithKafka("streams group responses match Kafka's", {
  file: join(root, 'test', 'coordinators', 'groups', 'kafka-streams-responses.json'),
  subjects: { topologies: streamsTopologies, members: streamsMembers },
  properties: {
    ...properties,
    'group.streams.max.size': 3,
    'group.streams.initial.rebalance.delay.ms': 0,
    'group.streams.assignment.interval.ms': 0,
    'group.streams.min.session.timeout.ms': 1000,
    'group.streams.min.heartbeat.interval.ms': 200,
    // An internal Kafka setting that makes it compute assignments synchronously, as Odradek does
    'group.streams.assignor.offload.enable': 'false',
  },
})
