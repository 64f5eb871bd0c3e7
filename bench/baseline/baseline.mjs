// The no-op baseline: the benchmark's workloads run against three Node processes that only write and forward bytes. A broker with three
// replicas must do at least this work, so the baseline shows the limit of the machine.
import { removeDirectory, temporaryDirectory } from '../../test/rig/processes.mjs'
import { replicas } from '../subject.mjs'
import { OffloadedCluster } from './offloaded-cluster.mjs'
import { ProcessGroup } from './process-group.mjs'

/** @typedef {import('../cases.mjs').Case} Case */

/** The baseline cannot read stored records, and has no elections, transactions or share groups. @type {ReadonlySet<import('../cases.mjs').Tool>} */
const supportedTools = new Set(['raw-produce', 'many-partitions', 'java-produce', 'java-consume', 'java-latency', 'java-end-to-end'])

/** @param {Case} given */
export const baselineSupports = ({ tool, settings }) => supportedTools.has(tool) && !settings.tls && !settings.codec

/** @param {Case} given @returns {Promise<import('../subject.mjs').Measurable>} */
export async function startBaseline({ tool, needsJava, settings }) {
  if (needsJava) return OffloadedCluster.startWithProxies(tool === 'java-consume')
  const { batchBytes } = settings
  const processSettings = Array.from({ length: replicas }, () => ({
    directory: temporaryDirectory('baseline'),
    ...(typeof batchBytes === 'number' ? { batchBytes } : {}),
  }))
  const group = await ProcessGroup.start(processSettings)
  await group.command((others, at) => ({ idle: others, isController: at === 0 }))
  return new Baseline(group, processSettings)
}

/**
 * The baseline behind the interface of a cluster. It holds one topic at a time, ignores the topic's name, and has no topic configuration.
 */
class Baseline {
  /** @param {ProcessGroup} group @param {readonly import('./process.mjs').Settings[]} settings */
  constructor(group, settings) {
    this.system = /** @type {const} */ ('bare')
    this.group = group
    this.directories = settings.map(({ directory }) => directory)
    /** Empty, because Kafka clients cannot connect to the baseline. */
    this.bootstrap = ''
  }

  get pids() {
    return this.group.pids
  }

  /** @param {number} partitions */
  async topic(partitions) {
    await this.create(partitions)
    return 'bare'
  }

  /** @param {number} partitions */
  create(partitions) {
    return this.group.command(() => ({ partitions }))
  }

  remove() {
    return this.create(0)
  }

  async leaders() {
    const { partitions, ports } = this.group
    return Array.from({ length: partitions }, (_, partition) => ({ partition, port: ports[partition % replicas]?.produce ?? 0 }))
  }

  /** The baseline has no elections. */
  async epochs() {
    return null
  }

  async stop() {
    await this.group.stop()
    this.directories.forEach(removeDirectory)
  }
}
