// A Kafka Streams application with exactly_once_v2 (test/java/streams) keeps exact counts while brokers are killed with SIGKILL.
// ODRADEK_KILLS is the number of kills. They alternate between a transaction coordinator and a partition leader.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { startCluster, temporaryDirectory, until } from '../rig/cluster.mjs'
import { CommandProcess } from '../rig/command-process.mjs'
import { streamsProgram } from '../rig/java.mjs'
import { without } from '../rig/peers.mjs'
import { createTopics, quickTransactions } from '../rig/transaction-scenario.mjs'
import { ask } from '../rig/wire.mjs'

const kills = Number(process.env.ODRADEK_KILLS ?? 2)
const wait = { timeoutMs: 120_000, everyMs: 100 }
const total = (counts) => Object.values(counts).reduce((sum, count) => sum + count, 0)

/** @type {Awaited<ReturnType<typeof startCluster>>} */
let cluster
after(() => cluster?.stop())

/** The coordinator of an open transaction. */
function busyCoordinator() {
  const body = { stateFilters: ['Ongoing'], producerIdFilters: [] }
  return until('a transaction is open', async () => {
    for (const node of cluster.nodes) if ((await ask(node.port, 'listTransactions', 0, body)).transactionStates.length > 0) return node
    return false
  })
}

test('Kafka Streams counts each word exactly once while brokers are killed', { skip: without('java', 'streams') }, async (t) => {
  cluster = await startCluster({ properties: quickTransactions })
  await createTopics(cluster, 'lines', 'counts')
  const args = [cluster.bootstrap, 'words', 'lines', 'counts', temporaryDirectory('streams')]
  const application = new CommandProcess([...streamsProgram('odradek.streams.WordCount'), ...args])
  t.after(() => application.kill())

  /** Waits for a status that satisfies `isReached`. Fails as soon as the application does. */
  const waitFor = async (what, isReached) => {
    const hasFailed = ({ errors, state }) => errors.length > 0 || state.includes('ERROR')
    const probe = () => application.run('status').then((it) => (hasFailed(it) || isReached(it)) && it)
    const status = await until(what, probe, wait).catch((error) => assert.fail(`${error.message}\n${application.stderr}`))
    assert.ok(!hasFailed(status), `${status.state}\n${status.errors.slice(0, 10).join('\n')}\n${application.stderr}`)
  }
  /** Waits until the output covers more than the input so far, which takes new commits. */
  const catchUp = async (when) => {
    const sent = total((await application.run('status')).sent)
    await waitFor(`the application catches up ${when}`, ({ counted }) => total(counted) > sent)
  }

  await catchUp('after its start')
  const topics = ['words-counts-changelog', 'counts', 'words-counts-repartition', 'lines']
  for (let kill = 0; kill < kills; kill++) {
    const victim = await (kill % 2 === 0 ? busyCoordinator() : cluster.leaderOf(topics[((kill - 1) / 2) % topics.length], kill % 3))
    victim.kill('SIGKILL')
    await victim.waitDown()
    await catchUp(`without node ${victim.id}`)
    await victim.restart()
    await cluster.waitInSync(...topics, '__transaction_state', '__consumer_offsets')
  }
  await catchUp('after the last restart')
  const { sent } = await application.run('stopInput')
  await waitFor('the counts equal the input', ({ counted }) => isDeepStrictEqual(counted, sent))
  t.diagnostic(`${total(sent)} words, ${kills} kills`)
})
