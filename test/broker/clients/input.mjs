// Writes the topic that all consumers read, so that their results do not depend on any library's producer.
import { setTimeout as sleep } from 'node:timers/promises'
import { buildBatch } from '../../rig/build.mjs'
import { ask } from '../../rig/wire.mjs'
import { Progress } from './application.mjs'

export const inputTopic = 'input'
const intervalMs = 1000

/** It never repeats a request, so the topic has no duplicates. */
export class Input {
  acknowledged = new Progress()
  isRunning = true

  /** @param {import('../../system/chaos/layout.mjs').Cluster} cluster @param {number} partitionCount */
  constructor(cluster, partitionCount) {
    this.cluster = cluster
    this.partitions = Array.from({ length: partitionCount }, (_, partition) => partition)
    for (const partition of this.partitions) void this.write(partition)
  }

  /** @param {number} index */
  async write(index) {
    let leader
    for (let sequence = 0; this.isRunning; sequence += 1) {
      const value = `${index}:${sequence}`
      const records = buildBatch({ timestamp: Date.now() }, [{ key: null, value: Buffer.from(value) }])
      const body = {
        transactionalId: null,
        acks: -1,
        timeoutMs: 5000,
        topicData: [{ name: inputTopic, partitionData: [{ index, records }] }],
      }
      try {
        leader ??= this.cluster.node((await this.cluster.partitions(inputTopic))[index].leader)
        const { responses } = await ask(leader.port, 'produce', 9, body)
        if (responses[0].partitionResponses[0].errorCode === 0) this.acknowledged.record([value])
        else leader = undefined
      } catch {
        leader = undefined
      }
      // All partitions get a record at the same time, so that a transaction spans several of them.
      await sleep(intervalMs - (Date.now() % intervalMs))
    }
  }

  /** For each partition, the value that is `count` records ahead. @param {number} count */
  ahead(count) {
    return this.partitions.map((partition) => this.acknowledged.ahead(String(partition), count))
  }

  stop() {
    this.isRunning = false
  }
}
