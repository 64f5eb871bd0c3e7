// A bank with two branches, one on Java and one on kafkajs. A branch reads transfers. One transaction writes a debit and a credit to
// `entries`, the new balances to a compacted topic, and the branch's offsets. Balances start at 0, and a balance of 0 is a tombstone.
import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'odradek/client'
import { cliFor } from '../../rig/cli.mjs'
import { until } from '../../rig/processes.mjs'
import { readOffsets } from '../../rig/raw-groups.mjs'
import { fenceProducer } from '../../rig/transaction-scenario.mjs'
import { processWithJava, processWithKafkajs } from './processors.mjs'

export const branches = ['java', 'kafkajs']
const partitions = [0, 1, 2]
const accountCount = 12
const abortEvery = 7
const sendIntervalMs = 20
export const patience = { timeoutMs: 120_000, everyMs: 50 }

const transfersOf = (branch) => `transfers-${branch}`
const balancesOf = (branch) => `balances-${branch}`
export const bankTopics = ['entries', ...branches.map(transfersOf), ...branches.map(balancesOf)]

function randomTransfer() {
  const from = randomInt(accountCount)
  return {
    key: String(from),
    value: JSON.stringify({ from, to: (from + randomInt(1, accountCount)) % accountCount, amount: randomInt(1, 4) }),
  }
}

/** @param {string} branch @param {import('./processors.mjs').Input} transfer */
function entriesOf(branch, { partition, offset, value }) {
  const { from, to, amount } = JSON.parse(value)
  const id = `${partition}@${offset}`
  return [
    { branch, id, account: from, amount: -amount },
    { branch, id, account: to, amount },
  ]
}

/** @param {number[]} balances @param {ReturnType<typeof entriesOf>} entries */
function balancesAfter(balances, entries) {
  const after = [...balances]
  for (const { account, amount } of entries) after[account] += amount
  return after
}

const noBalances = Array(accountCount).fill(0)

function outputsOf(branch, entries, balances) {
  return entries.flatMap((entry) => {
    const [key, partition, balance] = [String(entry.account), entry.account % partitions.length, balances[entry.account]]
    return [
      { topic: 'entries', partition, key, value: JSON.stringify(entry) },
      { topic: balancesOf(branch), partition, key, value: balance === 0 ? null : String(balance) },
    ]
  })
}

export class Bank {
  /** @param {Awaited<ReturnType<typeof import('../../rig/cluster.mjs').startCluster>>} cluster @param {import('../../rig/java.mjs').Java} java */
  constructor(cluster, java) {
    this.cluster = cluster
    this.java = java
    /** The transfers of each branch whose commit was acknowledged. @type {Record<string, Set<string>>} */
    this.committed = Object.fromEntries(branches.map((branch) => [branch, new Set()]))
    this.lastError = ''
    this.isStopped = false
    /** @type {Promise<void>[]} */
    this.loops = []
  }

  async createTopics() {
    const cli = cliFor(this.cluster.bootstrap, '--timeout', '60s')
    const compacted = ' -c cleanup.policy=compact -c segment.ms=1000 -c min.cleanable.dirty.ratio=0.01'
    for (const topic of bankTopics) await cli.ok(`topic create ${topic} -p 3${topic.startsWith('balances') ? compacted : ''}`)
    await this.cluster.waitInSync(...bankTopics)
  }

  /** Starts both branches, and a steady flow of transfers. */
  start() {
    this.loops = [this.sendTransfers(), ...branches.map((branch) => this.keepProcessing(branch))]
  }

  async stop() {
    this.isStopped = true
    await Promise.all(this.loops)
  }

  /** Runs both branches until they have committed some transfers. */
  async runBriefly() {
    this.start()
    try {
      await this.waitForProgress()
    } finally {
      await this.stop()
    }
    await this.waitForMarkers()
  }

  /** Waits until each branch has committed `count` further transfers. */
  async waitForProgress(count = 20) {
    const goals = branches.map((branch) => this.committed[branch].size + count)
    const hasProgressed = () => branches.every((branch, at) => this.committed[branch].size >= goals[at])
    await until('both branches commit transfers', hasProgressed, patience).catch((error) => assert.fail(`${error}; ${this.lastError}`))
  }

  async sendTransfers() {
    const client = await connect({ bootstrapServers: this.cluster.bootstrap })
    while (!this.isStopped) {
      const sends = branches.map((branch) => client.send(transfersOf(branch), [randomTransfer(), randomTransfer()]))
      await Promise.allSettled([...sends, sleep(sendIntervalMs)])
    }
    await client.close()
  }

  /** Restarts a branch after an error, as a supervisor would. */
  async keepProcessing(branch) {
    while (!this.isStopped) await this.process(branch).catch((error) => void (this.lastError = `last error of ${branch}: ${error}`))
  }

  async process(branch) {
    await fenceProducer(this.cluster, branch)
    let balances = await this.readBalances(branch)
    const handled = new Set()
    let count = 0
    const handle = async (inputs, transact) => {
      // After a rebalance, kafkajs reads its offsets without waiting for the markers of its last transaction.
      const entries = inputs.flatMap((it) => entriesOf(branch, it)).filter(({ id }) => !handled.has(id))
      if (entries.length === 0) return
      const after = balancesAfter(balances, entries)
      if ((count += 1) % abortEvery === 0) await transact(outputsOf(branch, entries, balancesAfter(after, entries)), false)
      await transact(outputsOf(branch, entries, after), true)
      balances = after
      for (const { id } of entries) for (const ids of [handled, this.committed[branch]]) ids.add(id)
    }
    const job = { bootstrap: this.cluster.bootstrap, name: branch, topic: transfersOf(branch), handle, isStopped: () => this.isStopped }
    await (branch === 'java' ? processWithJava(this.java, job) : processWithKafkajs(job))
  }

  read(topic) {
    return this.java.run('read', { bootstrap: this.cluster.bootstrap, topic, props: { 'isolation.level': 'read_committed' } })
  }

  async readBalances(branch) {
    const balances = [...noBalances]
    for (const { key, value } of await this.read(balancesOf(branch))) balances[Number(key)] = Number(value ?? 0)
    return balances
  }

  /**
   * Asserts that the entries and balances are exactly those of the transfers below each branch's offsets. No branch may be running.
   * @param {Record<string, Iterable<string>>} required transfers that must be among them
   */
  async assertBalanced(required) {
    const entries = (await this.read('entries')).map((it) => JSON.parse(it.value))
    const sorted = (list) => list.map((it) => `${it.id} ${it.account} ${it.amount}`).sort()
    for (const branch of branches) {
      const transfers = await this.read(transfersOf(branch))
      const { offsets } = await readOffsets(this.cluster, branch, transfersOf(branch), partitions)
      const processed = transfers.filter((it) => it.offset < offsets[it.partition])
      const expected = processed.flatMap((it) => entriesOf(branch, it))
      assert.deepEqual(sorted(entries.filter((it) => it.branch === branch)), sorted(expected), `the entries of ${branch}`)
      assert.deepEqual(await this.readBalances(branch), balancesAfter(noBalances, expected), `the balances of ${branch}`)
      const ids = new Set(expected.map((it) => it.id))
      const missing = [...required[branch]].filter((id) => !ids.has(id))
      assert.deepEqual(missing, [], `committed transfers of ${branch} are missing`)
    }
  }

  /** Waits until the last transaction of each stopped branch has its markers. */
  async waitForMarkers() {
    for (const branch of branches) await fenceProducer(this.cluster, branch)
  }
}
