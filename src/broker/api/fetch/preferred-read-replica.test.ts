import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_UUID } from '../../../base/units.ts'
import type { BrokerImage } from '../../../metadata/brokers-image.ts'
import { preferredReadReplica, type ReadableFollower } from './preferred-read-replica.ts'

const endpoint = { name: 'EXTERNAL', host: 'localhost', port: 1, securityProtocol: 0 }

/** Broker 1 leads in rack a. Brokers 2 and 3 follow in the consumer's rack b, and differ only by the changes to broker 3. */
function choice(progress: Partial<ReadableFollower>, registration: Partial<BrokerImage> = {}, leaderRack = 'a'): number {
  const byId = (id: number): BrokerImage => ({
    id,
    epoch: 1,
    incarnationId: NO_UUID,
    endpoints: [endpoint],
    features: [],
    rack: id === 1 ? leaderRack : 'b',
    fenced: false,
    inControlledShutdown: false,
    logDirs: [],
    cordonedLogDirs: null,
    ...(id === 3 ? registration : {}),
  })
  const inSync = { inIsr: true, logStartOffset: 0, logEndOffset: 10, lastCaughtUpTime: 100 }
  const followers = [
    { ...inSync, brokerId: 2 },
    { ...inSync, brokerId: 3, ...progress },
  ]
  return preferredReadReplica({ byId }, { leader: 1, followers }, { rack: 'b', listenerName: 'EXTERNAL' }, 5)
}

test('the follower with the highest log end offset wins, then the one that caught up last, then the highest id', () => {
  assert.equal(choice({ logEndOffset: 9, lastCaughtUpTime: 200 }), 2)
  assert.equal(choice({ lastCaughtUpTime: 99 }), 2)
  assert.equal(choice({}), 3)
})

test("a leader in the consumer's rack serves the consumer itself", () => {
  assert.equal(choice({}, {}, 'b'), -1)
})

test('a follower is skipped if it is out of sync, lacks the offset, is in another rack or cannot be reached', () => {
  for (const progress of [{ inIsr: false }, { logStartOffset: 6 }]) assert.equal(choice(progress), 2)
  for (const registration of [{ rack: 'c' }, { rack: null }, { fenced: true }, { inControlledShutdown: true }, { endpoints: [] }])
    assert.equal(choice({}, registration), 2)
})
