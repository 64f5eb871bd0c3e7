// @tier full
// Failover to a cluster over ZooKeeper, and back.
import { test } from 'node:test'
import { without } from '../../rig/peers.mjs'
import { testSiteLoss } from './site-loss.mjs'

test('the loss of a site whose mirror uses ZooKeeper', { skip: without('java', 'python', 'zookeeper') }, (t) =>
  testSiteLoss(t, { destinationQuorum: 'zookeeper' }),
)
