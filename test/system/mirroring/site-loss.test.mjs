// @tier integration
// @alone keeps both cores busy
// @seconds 45
// Failover, failback and promotion between two KRaft clusters.
import { test } from 'node:test'
import { without } from '../../rig/peers.mjs'
import { testSiteLoss } from './site-loss.mjs'

test('the loss of a site', { skip: without('java', 'python') }, (t) => testSiteLoss(t))
