import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import { MemoryZooKeeper } from '../../../sim/zookeeper/memory/client.ts'
import { MemoryEnsemble } from '../../../sim/zookeeper/memory/ensemble.ts'
import type { ZNodeStat } from '../client/zookeeper.ts'
import { prepareEnsemble } from './election.ts'

/** A client that runs `other` after a given number of `exists` responses. */
class Interrupted extends MemoryZooKeeper {
  responses = 0
  private readonly after: number
  private readonly other: () => Promise<void>

  constructor(ensemble: MemoryEnsemble, after: number, other: () => Promise<void>) {
    super(ensemble)
    this.after = after
    this.other = other
  }

  override async exists(path: string): Promise<ZNodeStat | null> {
    const found = await super.exists(path)
    this.responses += 1
    if (this.responses === this.after) await this.other()
    return found
  }
}

test('a node that stalls while another initializes the ensemble does not mistake the new znodes for a Kafka cluster', async () => {
  for (let after = 1; ; after += 1) {
    const clock = new ManualClock()
    const ensemble = new MemoryEnsemble(clock, new Prng(after), { sessionTimeoutMs: 3_000, latencyMs: 1 })
    const faster = new MemoryZooKeeper(ensemble)
    const slower = new Interrupted(ensemble, after, () => prepareEnsemble(faster, 'c', () => true))
    for (const zk of [faster, slower]) zk.start({ onSession: () => {}, onWatch: () => {} })
    const ready = prepareEnsemble(slower, 'c', () => true).then(
      () => 'ready',
      (error: unknown) => String(error),
    )
    await clock.advance(1_000)
    assert.equal(await ready, 'ready', `after ${after} responses`)
    if (slower.responses < after) return assert.ok(after > 3)
  }
})
