// An application that uses one stock client, and moves between sites. It writes unique values to every partition of two topics, with an
// idempotent and a transactional producer. Its consumer group copies the transactional topic to a third one in upper case.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../../rig/cluster.mjs'
import { CommandProcess } from '../../rig/command-process.mjs'
import { javaProgram } from '../../rig/java.mjs'
import { pythonProgram, root } from '../../rig/peers.mjs'
import { TransactionSteps } from '../../rig/transaction-scenario.mjs'
import { valuesOf } from './logs.mjs'

const programs = {
  java: () => javaProgram('odradek.peer.Peer'),
  librdkafka: (bootstrap) => pythonProgram('transactions.py', 'confluent-kafka', bootstrap),
  kafkajs: (bootstrap) => [process.execPath, join(root, 'test', 'rig', 'kafkajs-process.mjs'), bootstrap],
}
export const clientNames = Object.keys(programs)

const roundPauseMs = 50

export class Application {
  /** @param {keyof typeof programs} program @param {string} [name] of the group, and the prefix of the topics */
  constructor(program, name = program) {
    this.program = program
    this.name = name
    this.topics = { idempotent: `${name}-idempotent`, transactional: `${name}-transactional`, output: `${name}-output` }
    this.round = 0
  }

  /** Starts the client's process, and new lists of acknowledged values. @param {import('../../rig/sites.mjs').Site} site */
  connect(site) {
    const { bootstrap } = site.cluster
    const client = new CommandProcess(programs[this.program](bootstrap))
    this.site = site
    this.client = client
    this.driver = (step, options) => client.run('transaction', { step, bootstrap, ...options })
    /** @type {{ idempotent: string[], transactional: string[] }} */
    this.acknowledged = { idempotent: [], transactional: [] }
    this.isLoading = false
    this.loadError = undefined
  }

  /** @param {'idempotent' | 'transactional'} kind @param {string} name */
  producer(kind, name) {
    const transactionalId = kind === 'idempotent' ? null : `${this.name}-${name}`
    return new TransactionSteps(this.driver, this.topics[kind]).producer(name, { transactionalId })
  }

  /** Writes until `stopLoad` or `kill`. Every third transaction is aborted. */
  startLoad() {
    this.isLoading = true
    this.load = this.write().catch((error) => void (this.loadError = error))
  }

  async write() {
    const [idempotent, transactional] = [await this.producer('idempotent', 'load'), await this.producer('transactional', 'load')]
    while (this.isLoading) {
      this.round += 1
      const isAborted = this.round % 3 === 0
      const [record, transaction] = [`${this.name} record ${this.round}`, `${this.name} transaction ${this.round}`]
      await idempotent.send(record)
      this.acknowledged.idempotent.push(record)
      await transactional.begin(isAborted ? 'aborted' : transaction).catch(async (error) => {
        // A promotion waits for this transaction. A killed client would never respond.
        if (this.isLoading) await transactional.abort()
        throw error
      })
      await (isAborted ? transactional.abort() : transactional.commit())
      if (!isAborted) this.acknowledged.transactional.push(transaction)
      await sleep(roundPauseMs)
    }
  }

  /** Waits until the load has written records, committed and aborted. */
  async waitForProgress() {
    const target = this.round + 4
    await until(`${this.name} writes`, () => this.round >= target || this.loadError !== undefined, { timeoutMs: 60_000 })
    assert.ifError(this.loadError)
  }

  async stopLoad() {
    this.isLoading = false
    await this.load
    assert.ifError(this.loadError)
  }

  /** Lets the group process at least `count` records from its committed offsets. @param {number} count */
  consume(count) {
    const { transactional: from, output: to } = this.topics
    return this.driver('transform', { transactionalId: to, group: this.name, from, to, count, commit: true })
  }

  /** Lets the group process the remaining records, and asserts that it has then processed each record once, on whichever site. */
  async assertGroupResumes() {
    const [input, before] = [await valuesOf(this.site, this.topics.transactional), await valuesOf(this.site, this.topics.output)]
    assert.notEqual(before.flat().length, 0)
    await this.consume(input.flat().length - before.flat().length)
    const expected = input.map((values) => values.map((value) => value.toUpperCase()))
    await this.waitForValues('output', expected)
  }

  /** A commit returns before its markers are written, so this polls. @param {keyof Application['topics']} kind @param {string[][]} expected */
  waitForValues(kind, expected) {
    return until(`${this.topics[kind]} has the expected values`, async () => {
      assert.deepEqual(await valuesOf(this.site, this.topics[kind]), expected)
      return true
    })
  }

  async kill() {
    this.isLoading = false
    await this.client?.kill()
    await this.load
  }
}
