// @tier integration
// @zookeeper full
// @needs little-cpu
// @seconds 25
// Transactions with librdkafka, kafka-python, franz-go and the Java clients of Kafka 3.9, which predate transaction version 2 (KIP-890).
import { after, before, describe } from 'node:test'
import { CommandProcess } from '../../rig/command-process.mjs'
import { java39Program } from '../../rig/java.mjs'
import { franzBinary, pythonProgram, without } from '../../rig/peers.mjs'
import { startSteadyCluster } from '../../rig/steady-cluster.mjs'
import { quickTransactions, transactionTests } from '../../rig/transaction-scenario.mjs'

/** @type {Awaited<ReturnType<typeof startSteadyCluster>>} */
let cluster
before(async () => {
  cluster = await startSteadyCluster({ properties: quickTransactions })
})
after(() => cluster?.stop())

const clients = [
  {
    name: 'librdkafka',
    skip: without('python'),
    argv: () => pythonProgram('transactions.py', 'confluent-kafka', cluster.bootstrap),
    fenced: /code=_FENCED/,
  },
  {
    name: 'kafka-python',
    skip: without('python'),
    argv: () => pythonProgram('transactions.py', 'kafka-python', cluster.bootstrap),
    fenced: /ProducerFencedError/,
  },
  { name: 'franz-go', skip: without('franz'), argv: () => [franzBinary(), 'transactions', cluster.bootstrap], fenced: /PRODUCER_FENCED/ },
  { name: 'java-3.9', skip: without('java', 'zkdata'), argv: () => java39Program('odradek.peer.Peer'), fenced: /ProducerFencedException/ },
]

// The clients mostly wait, so they run at the same time.
describe('transactions', { concurrency: true }, () => {
  for (const { name, skip, argv, fenced } of clients) {
    describe(name, { skip, concurrency: false }, () => {
      /** @type {CommandProcess} */
      let client
      before(() => {
        client = new CommandProcess(argv())
      })
      after(() => client?.stop())
      const driver = (step, options) => client.run('transaction', { step, bootstrap: cluster.bootstrap, ...options })
      transactionTests(name, () => ({ cluster, driver }), fenced)
    })
  }
})
