import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { controllerTable } from '../../../sim/fake-controllers.ts'
import { serve } from '../../../network/server/serve.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import { MemoryNetwork } from '../../../sim/memory-network.ts'
import { metadataLogHandlers } from '../../quorum/raft-handlers.ts'
import { FeedServer } from './feed-server.ts'
import { LogFollower } from './log-follower.ts'
import { MetadataFeed, snapshotToServe } from './metadata-feed.ts'

const endpoint = { host: 'h', port: 9 }
const sender = { clusterId: 'c', listenerName: 'CONTROLLER', endpoint: null }

/**
 * Lets a follower at offset 50 fetch from a leader that has only a snapshot at `endOffset`. Returns the follower's offset and log lines.
 */
async function follow(endOffset: number) {
  const clock = new ManualClock()
  const prng = new Prng(1)
  const lines: string[] = []
  const log = { write: (level: string, event: string) => void lines.push(`${level} ${event}`) }
  const network = new MemoryNetwork(clock, { latencyMs: 1 })
  const ports = { clock, network, log, entropy: { uint32: () => prng.uint32(), uuid: () => prng.uuid() } }
  const leader = { id: 1, epoch: 5, endpoint }
  const feed = new MetadataFeed(await snapshotToServe(clock, { offset: endOffset, epoch: 4 }, 0, []))
  const server = new FeedServer(clock, () => ({ leader, feed }))
  const handlers = metadataLogHandlers({
    ...sender,
    voters: [],
    handleRequest: (request, maxBytes) => server.handleRequest(request, maxBytes),
    describeQuorum: () => null,
    endpointOf: () => endpoint,
  })
  await serve(ports, { ...endpoint, listenerName: 'CONTROLLER', listenerKind: 'controller' }, controllerTable(handlers))
  const follower = new LogFollower(ports, sender, 2, { onCommitted: () => {}, onSnapshot: () => {} })
  follower.seek({ offset: 50, epoch: 3 })
  follower.follow(leader)
  await clock.advance(5_000)
  follower.stop()
  return { at: follower.endOffset, lines }
}

test('a follower takes a snapshot below its committed offset, and logs that once', async () => {
  assert.deepEqual(await follow(60), { at: 60, lines: [] })
  assert.deepEqual(await follow(10), { at: 10, lines: ['error metadata-went-back'] })
})
