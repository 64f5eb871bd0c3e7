// @tier integration
// A real node with an injected bug in retention: the node keeps serving, and the test rig still reports the bug.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { dist } from '../../rig/build.mjs'
import { startCluster, underTest, until } from '../../rig/cluster.mjs'

const injectedBug = `
  import { PartitionLog } from '${pathToFileURL(join(dist, 'log', 'partition-log.js')).href}'
  PartitionLog.prototype.deleteOldSegments = () => { throw new TypeError('injected bug') }`

for (const format of ['text', 'json']) {
  test(
    `a node survives a bug in retention, and stopping its test cluster fails (${format} log)`,
    { skip: underTest === 'kafka' },
    async () => {
      const cluster = await startCluster({
        nodes: 1,
        kind: 'modules',
        properties: { 'log.retention.check.interval.ms': 50 },
        prepare: (node) => {
          node.flags = ['--import', `data:text/javascript,${encodeURIComponent(injectedBug)}`]
          node.environment = { ODRADEK_LOG_FORMAT: format }
        },
      })
      try {
        const topics = [{ name: 't', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }]
        await cluster.ask('createTopics', 7, { topics, timeoutMs: 10_000 })
        await until('retention has failed', async () => (await cluster.node(1).containedErrors()).length > 0)
        assert.equal((await cluster.leaderOf('t')).id, 1)
      } finally {
        await assert.rejects(cluster.stop(), /contained \d+ unexpected errors[^]*Retention failed for t-0[^]*injected bug/)
      }
    },
  )
}
