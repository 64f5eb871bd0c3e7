// Counts the records that default kafkajs producers lose or duplicate under load, when each broker in turn is drained, restarted or killed.
//   node test/performance/measure/kafkajs-window.mjs [rounds] [secure]
import { startCluster } from 'odradek/testing'
import { faults, loadDuring } from '../../rig/kafkajs-load.mjs'

const rounds = Number(process.argv[2] ?? 1)
const cluster = await startCluster({ brokers: 3, secure: process.argv[3] === 'secure' })
for (let round = 0; round < rounds; round += 1) {
  for (const [name, fault] of Object.entries(faults)) {
    for (const id of cluster.brokerIds) {
      const results = await loadDuring(cluster, `${name}-${id}-${round}`, () => fault(cluster, id))
      console.log(`${name} of broker ${id}: ${JSON.stringify(results)}`)
      await cluster.heal()
    }
  }
}
await cluster.stop()
