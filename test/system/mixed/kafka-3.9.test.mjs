// Kafka 3.9 in KRaft mode lacks pre-vote, and the newest versions of Fetch, ListOffsets, BrokerHeartbeat and WriteTxnMarkers.
import { test } from 'node:test'
import { without } from '../../rig/peers.mjs'
import { assertMixedCluster } from './other-release.mjs'

test('Kafka 3.9 works in a mixed cluster, as a broker and as the active controller', { skip: without('java', 'zkdata') }, (t) =>
  assertMixedCluster(t, 'kafka39', '3.9'),
)
