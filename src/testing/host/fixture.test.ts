// @needs own-process
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { NodeId } from '../../base/units.ts'
import { BatchClient } from '../../sim/batch-client.ts'
import { Peer } from '../../network/client/peer.ts'
import type { PartitionImage } from '../../metadata/partition-image.ts'
import { ClusterHost, type HostOptions } from './cluster-host.ts'

export const patient = { timeoutMs: 60_000 }
export const at = { topic: 't', partition: 0 }

export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  const deadline = performance.now() + patient.timeoutMs
  while (!(await condition())) {
    assert.ok(performance.now() < deadline, `timed out: ${condition.toString()}`)
    await sleep(5)
  }
}

/** Starts a cluster that is closed after the test. A failure of a node fails the test. */
export async function startFixture(t: TestContext, options: HostOptions) {
  const host = await ClusterHost.start(options)
  const failures: Error[] = []
  host.onFailure(({ error }) => failures.push(error))
  const client = new BatchClient(host.clientPorts, {
    bootstrap: host.brokerIds.map((id) => host.address(id)),
    clientId: 'test',
    retryBackoffMs: 5,
  })
  const peers: Peer[] = []
  t.after(async () => {
    for (const it of [client, ...peers]) it.close()
    await host.close()
    assert.deepEqual(failures, [])
  })
  const partition = (): PartitionImage => host.image().topics.byName(at.topic)?.partitions[0] ?? assert.fail('the topic is missing')
  return {
    host,
    client,
    failures,
    partition,
    peer: (id: NodeId): Peer => {
      const peer = new Peer(host.clientPorts, { ...host.address(id), clientId: 'peer' })
      peers.push(peer)
      return peer
    },
    createTopic: (configs: Readonly<Record<string, string>> = {}) =>
      client.createTopics([{ name: at.topic, partitions: 1, replicationFactor: -1, configs: new Map(Object.entries(configs)) }], patient),
    produce: (value: string) => client.produce(at, [{ key: Buffer.from('key'), value: Buffer.from(value) }], patient),
    /** Reads up to the high watermark, which may take several fetches. */
    values: async (from = 0) => {
      const found: string[] = []
      for (let offset = from; ;) {
        const { records, highWatermark } = await client.fetch(at, offset, { ...patient, maxWaitMs: 0 })
        found.push(...records.map((it) => String(it.value)))
        offset = (records.at(-1)?.offset ?? offset - 1) + 1
        if (offset >= highWatermark) return found
      }
    },
  }
}
