// A cluster under the verified workload, and the operator's steps on it. Each step ends when the cluster is healthy again and the clients
// have made progress.
import assert from 'node:assert/strict'
import { startCluster, until } from '../../rig/cluster.mjs'
import { describeGaps, Workload, workloadProperties, workloadTopics } from './workload.mjs'

/** @typedef {import('../../rig/node.mjs').Node} Node */

/** Lines with which either program reports corrupt files, or metadata that it cannot apply or does not trust. */
const faultLine =
  /^.*(Encountered .* fault|Corruption found|\((metadata-log-rotten|metadata-conflict|partition-not-opened|checkpoint-unreadable)\)).*$/m

export class LoadedCluster {
  /** @param {import('node:test').TestContext} t @param {import('./workload.mjs').Cluster} cluster @param {Workload} workload */
  constructor(t, cluster, workload) {
    this.t = t
    this.cluster = cluster
    this.workload = workload
  }

  /**
   * Starts a cluster and the workload, runs `steps`, and verifies the records and the nodes' logs.
   * @param {import('node:test').TestContext} t
   * @param {Parameters<typeof startCluster>[0]} options
   * @param {(loaded: LoadedCluster) => Promise<void>} steps
   */
  static async run(t, options, steps) {
    const cluster = await startCluster({ properties: workloadProperties, ...options })
    let workload
    try {
      workload = await Workload.start(cluster)
      const loaded = new LoadedCluster(t, cluster, workload)
      await loaded.waitHealthy()
      await steps(loaded)
      const { sent, transactions, recoverableErrors, invalidTxnStates } = await workload.verify()
      t.diagnostic(`${sent} records per partition, ${transactions} transactions; recoverable errors: ${JSON.stringify(recoverableErrors)}`)
      if (invalidTxnStates.length > 0) t.diagnostic(`Kafka nodes failed ${invalidTxnStates.length} commits with INVALID_TXN_STATE`)
      for (const node of cluster.nodes) assert.equal(faultLine.exec(node.logTail(Infinity))?.[0], undefined)
    } catch (error) {
      t.diagnostic(cluster.logTails())
      throw error
    } finally {
      await workload?.stop()
      await cluster.stop()
    }
  }

  /** The runbook's condition for stopping the next node: all brokers are live, all ISRs are full, and no voter lags. */
  async waitHealthy() {
    await this.cluster.waitReady()
    await this.cluster.waitInSync(...workloadTopics)
    await until(
      'every voter has the committed metadata',
      async () => {
        const { highWatermark, currentVoters } = await this.cluster.quorum()
        return highWatermark > 0 && currentVoters.every(({ logEndOffset }) => logEndOffset >= highWatermark)
      },
      { everyMs: 100 },
    )
  }

  /** @param {string} step */
  async report(step) {
    this.t.diagnostic(`${step}: ${describeGaps(await this.workload.progress(step))}`)
  }

  /** Moves leadership back to a restarted node, so that the workload depends on it. @param {Node} node */
  async restoreLeadership(node) {
    await until(
      `node ${node.id} leads its preferred partitions`,
      async () => {
        await this.cluster.ask('electLeaders', 2, { electionType: 0, topicPartitions: null, timeoutMs: 10_000 })
        const partitions = (await Promise.all(workloadTopics.map((topic) => this.cluster.partitions(topic, node)))).flat()
        const preferred = partitions.filter(({ replicas }) => replicas[0] === node.id)
        return preferred.length > 0 && preferred.every(({ leader }) => leader === node.id)
      },
      { everyMs: 200 },
    )
  }

  /** Replaces a node's program after a controlled shutdown. @param {Node} node @param {Node['kind']} kind */
  async swap(node, kind) {
    const step = `node ${node.id} went from ${node.kind} to ${kind}`
    await this.cluster.swap(node, kind)
    await this.rejoin(node, step)
  }

  /** The active controller goes last, so that it serves the other program's brokers. @param {Node['kind']} kind */
  async swapAll(kind) {
    const controller = await this.cluster.activeController()
    for (const node of [...this.cluster.nodes.filter((it) => it !== controller), controller]) await this.swap(node, kind)
  }

  /**
   * Kills a node, waits for the clients to make progress without it, and starts `kind` on its directories.
   * @param {Node} node @param {string} role for messages @param {Node['kind']} kind
   */
  async kill(node, role, kind) {
    await this.restoreLeadership(node)
    await this.workload.progress('the election of preferred leaders')
    this.cluster.signal(node, 'SIGKILL')
    await node.waitDown()
    const step = `kill -9 of ${role} (${node.kind})`
    const gaps = describeGaps(await this.workload.progress(step))
    this.t.diagnostic(`${step}, fenced by ${(await this.cluster.activeController()).kind}: ${gaps}`)
    node.become(kind)
    await node.restart()
    await this.rejoin(node, `node ${node.id} came back as ${kind}`)
  }

  /** @param {Node} node @param {string} step */
  async rejoin(node, step) {
    await this.waitHealthy()
    await this.restoreLeadership(node)
    await this.report(step)
  }
}
