// @tier integration
// @zookeeper full
// Sends the same sequences of raw requests to Apache Kafka and to Odradek, and expects the same responses. Kafka's responses are stored in
// kafka-answers.json, so the test needs no Kafka. To record them:
//   CLUSTER=kafka node test/coordinators/groups/differential.test.mjs --record
// CLUSTER=kafka without --record checks that they are reproducible.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { underTest } from '../../rig/cluster.mjs'
import { root } from '../../rig/peers.mjs'
import { compareWithKafka } from './recorded-responses.mjs'
import { properties } from './replay.mjs'
import { subjects } from './sequences/all.mjs'

const ownDefaults = new Map([
  ['errors.deadletterqueue.copy.record.enable', 'true'],
  ['share.auto.offset.reset', 'earliest'],
  ['share.delivery.count.limit', null],
  ['share.isolation.level', 'read_committed'],
])

/** Checks the group defaults that differ from Kafka's, and replaces their values with Kafka's. */
function withKafkaDefaults(ours, kafka) {
  if (underTest === 'kafka') return ours
  const adjusted = structuredClone(ours)
  for (const [at, { configs = [] }] of (adjusted.results ?? []).entries()) {
    for (const config of configs.filter((it) => ownDefaults.has(it.name))) {
      assert.equal(config.value, ownDefaults.get(config.name))
      const { value, synonyms } = kafka.results[at].configs.find((it) => it.name === config.name)
      Object.assign(config, { value, synonyms })
    }
  }
  return adjusted
}

compareWithKafka("group responses match Kafka's", {
  file: join(root, 'test', 'coordinators', 'groups', 'kafka-answers.json'),
  subjects,
  properties,
  adjust: withKafkaDefaults,
})
