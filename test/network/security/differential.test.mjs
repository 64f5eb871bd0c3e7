// @tier integration, full
// @seconds 15
// Sends every API to Apache Kafka and to Odradek under many sets of ACLs, and expects the same responses. Kafka's are stored in
// kafka-responses.txt, which the full tier checks. To record them:
//   CLUSTER=kafka node test/network/security/differential.test.mjs --record
import { describe } from 'node:test'
import { underTest } from '../../rig/cluster.mjs'
import { without } from '../../rig/peers.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { compareWithRecording } from './differential.mjs'

describe("authorization and the security APIs match Kafka's", { skip: underTest === 'kafka' && without('java') }, () => {
  compareWithRecording(underTest, process.argv.includes('--record'))
})

if (runsAllVariants && underTest !== 'kafka')
  describe('Kafka gives the recorded responses', { skip: without('java') }, () => compareWithRecording('kafka', false))
