// Failover from Apache Kafka.
import { test } from 'node:test'
import { without } from '../../rig/peers.mjs'
import { testSiteLoss } from './site-loss.mjs'

test('the loss of a Kafka cluster', { skip: without('java', 'python') }, (t) => testSiteLoss(t, { source: 'kafka' }))
