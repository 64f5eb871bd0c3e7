// Measures the console's topic list on three Odradek brokers. It needs an idle machine.
//   node bench/topic-list.mjs --topics 1000 --partitions 10 --replication-factor 1     --partitions is per topic
import { optionsOf } from '../scripts/lib/options.mjs'
import { apiOf } from '../test/rig/api.mjs'
import { startCluster, until } from '../test/rig/cluster.mjs'

const measuredRequests = 20
const parallelCreations = 10

const values = optionsOf({
  topics: { type: 'string', default: '1000' },
  partitions: { type: 'string', default: '10' },
  'replication-factor': { type: 'string', default: '1' },
})
const topicCount = Number(values.topics)
const topic = { partitions: Number(values.partitions), replicationFactor: Number(values['replication-factor']) }

const cluster = await startCluster({ kind: 'odradek', security: 'plaintext', http: true })
try {
  const api = apiOf(cluster.nodes[0]?.httpUrl)
  let created = 0
  const createTopics = async () => {
    while (created < topicCount) {
      const { status, body } = await api.request('POST', '/topics', { name: `topic-${created++}`, ...topic })
      if (status !== 200) throw new Error(body.message)
    }
  }
  await Promise.all(Array.from({ length: parallelCreations }, createTopics))
  // Unknown sizes sort last.
  const lastBySize = `/topics?sort=sizeBytes&offset=${topicCount - 1}`
  await until('every log to be open', async () => (await api.get(lastBySize)).topics[0].sizeBytes !== null)

  console.log(`${topicCount} topics, ${topicCount * topic.partitions} partitions, replication factor ${topic.replicationFactor}`)
  for (const path of ['/topics', '/topics?search=c-99', '/topics?sort=sizeBytes&order=desc']) {
    const times = []
    for (let count = 0; count < measuredRequests; count += 1) {
      const start = performance.now()
      await api.get(path)
      times.push(performance.now() - start)
    }
    times.sort((a, b) => a - b)
    console.log(`GET ${path}: median ${times[times.length >> 1]?.toFixed(0)} ms, maximum ${times.at(-1)?.toFixed(0)} ms`)
  }
} finally {
  await cluster.stop()
}
