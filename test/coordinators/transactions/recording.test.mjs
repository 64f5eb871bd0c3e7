// @tier full
// Runs the sequences of the differential test against Apache Kafka. Needs Java and Kafka's jars.
import { describe } from 'node:test'
import { without } from '../../rig/peers.mjs'
import { compareWithRecording } from './differential.mjs'

describe('Kafka gives the recorded transaction responses', { skip: without('java') }, () => compareWithRecording('kafka', false))
