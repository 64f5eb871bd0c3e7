// @tier integration
// @zookeeper full
// Sends the same sequences of raw requests to Apache Kafka and to Odradek, and expects the same responses. Kafka's responses are stored in
// kafka-answers.json, so the test needs no Kafka. To record them:
//   CLUSTER=kafka node test/coordinators/groups/differential.test.mjs --record
// CLUSTER=kafka without --record checks that they are reproducible.
import { join } from 'node:path'
import { root } from '../../rig/peers.mjs'
import { compareWithKafka } from './recorded-responses.mjs'
import { properties } from './replay.mjs'
import { subjects } from './sequences/all.mjs'

compareWithKafka("group responses match Kafka's", {
  file: join(root, 'test', 'coordinators', 'groups', 'kafka-answers.json'),
  subjects,
  properties,
})
