// The catalogue of faults. A fault is a value `{ name, target, params }`; its entry here defines its prerequisites and how to inject and
// heal it.
//
// A target is one or more roles, which layout.mjs assigns to nodes: `leader`, `controller`, `follower`, `both` (leader and active
// controller in one process), `coordinator` or `all`. `inject` returns the function that heals the fault. The round, not the fault, waits
// for the cluster to recover.
import { setTimeout as sleep } from 'node:timers/promises'
import { ensembleFaults } from './ensemble-faults.mjs'
import {
  diskWrites,
  freeze,
  injectInto,
  limitOpenFiles,
  needsCpuGroup,
  needsFakeTime,
  needsFreezer,
  needsMounts,
  needsPrlimit,
  needsStrace,
  openFilesOf,
  starve,
} from './machine.mjs'
import { networkFaults, repeatedly } from './network-faults.mjs'

/** @typedef {Awaited<ReturnType<typeof import('../../rig/cluster.mjs').startCluster>>} Cluster */
/** @typedef {Cluster['nodes'][number]} Node */
/**
 * The environment in which faults are injected. `disks` and `clocks` are set only if the cluster was started with them.
 * @typedef {{ cluster: Cluster, network: import('./links.mjs').Links | import('./kernel-network.mjs').KernelNetwork, seed: number, disks?: import('./machine.mjs').SmallDisks, clocks?: import('./machine.mjs').Clocks, log: (text: string) => void }} Testbed
 */
/** @typedef {import('./network-model.mjs').Heal} Heal */
/** @typedef {{ name: keyof typeof faults, target: string | readonly string[], params?: Record<string, any> }} Fault */
/**
 * `needs` returns the missing prerequisite, if any. `testbed` is the feature that the cluster must be started with. `network` is set if
 * only one kind of network supports the fault.
 * @typedef {{ needs?: () => string | undefined, testbed?: 'disks' | 'clocks', network?: 'proxies' | 'kernel', inject: (testbed: Testbed, nodes: readonly Node[], params: Record<string, any>) => Promise<Heal> | Heal }} FaultType
 */

const downTimeoutMs = 30_000

/** @param {Node} node */
async function restart(node) {
  await node.waitDown(downTimeoutMs)
  await node.restart()
}

/** @param {Testbed} testbed @param {readonly Node[]} nodes @param {(node: Node) => Promise<Heal> | Heal} inject */
async function each(testbed, nodes, inject) {
  const heals = await Promise.all(nodes.map(async (node) => inject(node)))
  return async () => {
    for (const heal of heals) await heal()
  }
}

const strace = (/** @type {(params: Record<string, any>) => { calls: string, what: string }} */ how) =>
  /** @type {FaultType} */ ({
    needs: needsStrace,
    inject(testbed, nodes, params) {
      const { calls, what } = how(params)
      return each(testbed, nodes, async (node) => {
        const { pid } = node
        const end = await injectInto(pid, calls, what)
        return async () => {
          await end()
          // After a disk failure, a node has either exited or keeps its log directory offline until it restarts
          if (params.restart === true && node.isUp) node.kill('SIGTERM')
          if (!node.isUp || params.restart === true) await restart(node)
        }
      })
    },
  })

export const faults = {
  ...ensembleFaults,
  /** Sends SIGKILL, and restarts the nodes when the fault ends. */
  kill: {
    inject(testbed, nodes) {
      for (const node of nodes) testbed.cluster.signal(node, 'SIGKILL')
      return async () => {
        await Promise.all(nodes.map((node) => restart(node)))
      }
    },
  },
  /** Kills and immediately restarts the nodes, several times. */
  flap: {
    async inject(testbed, nodes, { times = 3, everyMs = 700 }) {
      for (let time = 0; time < times; time += 1) {
        for (const node of nodes) testbed.cluster.signal(node, 'SIGKILL')
        await Promise.all(nodes.map((node) => restart(node)))
        await sleep(everyMs)
      }
      return async () => {}
    },
  },
  /** Sends SIGTERM, and restarts the nodes when the fault ends. */
  stop: {
    async inject(testbed, nodes) {
      for (const node of nodes) {
        testbed.cluster.signal(node, 'SIGTERM')
        await node.waitDown(downTimeoutMs)
      }
      return async () => {
        for (const node of nodes) await restart(node)
      }
    },
  },
  /** A rolling restart: each node is shut down, restarted and back in sync before the next. */
  roll: {
    async inject(testbed, nodes, { topics = [] }) {
      for (const node of nodes) {
        testbed.cluster.signal(node, 'SIGTERM')
        await restart(node)
        await testbed.cluster.waitInSync(...topics)
        testbed.log(`node ${node.id} has restarted and is in sync`)
      }
      return async () => {}
    },
  },
  /** Sends SIGSTOP, and SIGCONT when the fault ends. */
  pause: {
    inject(testbed, nodes) {
      for (const node of nodes) testbed.cluster.signal(node, 'SIGSTOP')
      return async () => {
        for (const node of nodes) testbed.cluster.signal(node, 'SIGCONT')
      }
    },
  },
  /** Repeated short pauses. */
  stutter: {
    inject(testbed, nodes, { pauseMs = 500, everyMs = 5000 }) {
      /** @type {NodeJS.Timeout | undefined} */
      let resumeTimer
      const end = repeatedly(everyMs, () => {
        for (const node of nodes) node.kill('SIGSTOP')
        resumeTimer = setTimeout(() => nodes.forEach((node) => node.kill('SIGCONT')), pauseMs)
      })
      return async () => {
        end()
        clearTimeout(resumeTimer)
        for (const node of nodes) node.kill('SIGCONT')
      }
    },
  },
  /** Pauses the nodes with the cgroup freezer. */
  freeze: {
    needs: needsFreezer,
    inject(testbed, nodes) {
      for (const node of nodes) testbed.cluster.paused.add(node)
      const heals = nodes.map(({ pid }) => freeze(pid))
      return async () => {
        for (const heal of heals) await heal()
        for (const node of nodes) testbed.cluster.paused.delete(node)
      }
    },
  },
  ...networkFaults,
  /** Delays every disk write and fsync by `ms`. */
  slowDisk: strace(({ ms = 300, calls = diskWrites }) => ({ calls, what: `delay_enter=${ms * 1000}` })),
  /** Fails fsync, or the system calls in `calls`. A node is restarted afterwards if it has exited or `restart` is set. */
  failingDisk: strace(({ error = 'EIO', calls = 'fdatasync,fsync' }) => ({ calls, what: `error=${error}` })),
  /** Fills the disk until `leftBytes` remain, and frees the space when the fault ends. No node may exit because of it. */
  fullDisk: {
    needs: needsMounts,
    testbed: 'disks',
    async inject(testbed, nodes, { leftBytes = 0 }) {
      for (const { id } of nodes) testbed.disks?.fill(id, leftBytes)
      return async () => {
        for (const { id } of nodes) testbed.disks?.empty(id)
      }
    },
  },
  /** Shifts the wall clock by each offset in `seconds` in turn, and restores it when the fault ends. */
  clockJump: {
    needs: needsFakeTime,
    testbed: 'clocks',
    inject(testbed, nodes, { seconds = [3600, -3600], everyMs = 1500 }) {
      let step = 0
      const end = repeatedly(everyMs, () => {
        for (const { id } of nodes) testbed.clocks?.set(id, seconds[step % seconds.length])
        testbed.log(`clocks are offset by ${seconds[step % seconds.length]} s`)
        step += 1
      })
      return async () => {
        end()
        for (const { id } of nodes) testbed.clocks?.set(id, 0)
      }
    },
  },
  /** Limits the nodes to a share of one CPU. */
  starve: {
    needs: needsCpuGroup,
    inject: (testbed, nodes, { share = 0.05 }) => each(testbed, nodes, ({ pid }) => starve(pid, share)),
  },
  /** Exhausts the file descriptors. */
  noFiles: {
    needs: needsPrlimit,
    inject: (testbed, nodes, { spare = 2 }) =>
      each(testbed, nodes, (node) => {
        const restoreLimit = limitOpenFiles(node.pid, openFilesOf(node.pid) + spare)
        return async () => {
          if (node.isUp) restoreLimit()
          else await restart(node)
        }
      }),
  },
}

/** The missing prerequisite of a fault, or undefined if this machine supports it. @param {Fault} fault @returns {string | undefined} */
export const missingForFault = (fault) => /** @type {FaultType} */ (faults[fault.name]).needs?.()

/** @param {Testbed} testbed @param {Fault} fault @param {readonly Node[]} nodes @returns {Promise<Heal>} */
export async function inject(testbed, fault, nodes) {
  return /** @type {FaultType} */ (faults[fault.name]).inject(testbed, nodes, fault.params ?? {})
}
