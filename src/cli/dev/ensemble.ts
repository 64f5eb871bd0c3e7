import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { messageOf } from '../../base/log-text.ts'
import type { Log } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { findZooKeeperLogin } from '../../config/zookeeper-login.ts'
import { getOrNull, textOf } from '../../metadata/zookeeper/quorum/znode-load.ts'
import { exitCodes } from '../../node/exit-codes.ts'
import { jaasFileOf } from '../../node/jaas-file.ts'
import { systemPorts } from '../../node/system/ports.ts'
import { ZooKeeperEnsemble } from '../ensemble/launcher.ts'
import { findLocalZooKeeper, type ZooKeeperInstall } from '../ensemble/install.ts'
import { paths } from '../../metadata/zookeeper/znodes/paths.ts'
import { clusterIdIn } from '../../metadata/zookeeper/znodes/registration.ts'
import { ZooKeeperClient } from '../../metadata/zookeeper/client/client.ts'
import { parseConnectString } from '../../metadata/zookeeper/client/connect-string.ts'
import { type ZooKeeper, ZooKeeperError } from '../../metadata/zookeeper/client/zookeeper.ts'
import { type MetadataQuorum, quorumOf, ensembleDirectory } from './metadata-quorum.ts'
import { formatOf, type Layout, type LayoutOptions } from './layout.ts'
import { LayoutProblem } from './layout-problem.ts'

const silentLog: Log = { write: () => {} }
/** A running ensemble responds well within this time. */
const responseTimeoutMs: Millis = 10_000
const sessionTimeoutMs: Millis = 10_000

/** The cluster that an existing ensemble holds, which may be a different one. The check only reads. */
interface EnsembleCluster {
  /** `zookeeper.connect` */
  readonly connect: string
  /** Null if the ensemble holds no cluster yet. */
  readonly clusterId: string | null
}

export interface EnsembleSteps {
  /** Aborted when the user stops the command. */
  readonly stopped: AbortSignal
  /** Prepares and formats the data directory. `check` throws to reject its content. */
  layOut(check: (layout: Layout) => void): Promise<Layout>
  onStarting(what: string): void
  /** Called when a ZooKeeper server exits unexpectedly. */
  onEnd(server: number, logFile: string): void
}

/** Prepares a cluster on an existing ensemble, or starts an ensemble first. Rejects with LayoutProblem, after releasing everything. */
export async function layOutOverZooKeeper(
  options: LayoutOptions,
  steps: EnsembleSteps,
): Promise<{ readonly layout: Layout; readonly ensemble: ZooKeeperEnsemble | null }> {
  const quorum = quorumOf(options)
  const install = installOf(quorum)
  const existing = await inspectEnsemble(quorum)
  checkDiscardable(existing, options)
  const layout = await steps.layOut((it) => checkSameCluster(existing, it))
  if (install === null) return { layout, ensemble: null }
  try {
    return { layout, ensemble: await startEnsemble(layout, install, steps) }
  } catch (error) {
    layout.release()
    throw error
  }
}

/** Null without --zookeeper. Rejects with LayoutProblem if no server responds, or if the ensemble holds an Apache Kafka cluster. */
async function inspectEnsemble(quorum: MetadataQuorum): Promise<EnsembleCluster | null> {
  if (quorum.kind !== 'ensemble') return null
  const { connect } = quorum
  const { chroot } = parseConnectString(connect)
  const found = findZooKeeperLogin(jaasFileOf(process.env), false)
  const sasl = 'login' in found ? found.login : undefined
  // Connect without the chroot: a client would create it, and only the nodes should.
  const zk = new ZooKeeperClient(systemPorts(silentLog), { connect: connect.split('/')[0] ?? '', sessionTimeoutMs, sasl })
  zk.start({ onSession: () => {}, onWatch: () => {} })
  try {
    return { connect, clusterId: await withTimeout(clusterIn(zk, chroot, connect), connect) }
  } finally {
    await zk.close()
  }
}

async function clusterIn(zk: ZooKeeper, chroot: string, connect: string): Promise<string | null> {
  const isOurs = (await zk.exists(chroot + paths.log)) !== null
  const id = await getOrNull(zk, chroot + paths.clusterId)
  if (id === null || isOurs) return id === null ? null : clusterIdIn(textOf(id))
  throw new LayoutProblem(
    `The ensemble at ${connect} holds an Apache Kafka cluster. Use a separate chroot: --zookeeper ${connect.split('/')[0]}${chroot}/odradek`,
  )
}

async function withTimeout<T>(response: Promise<T>, connect: string): Promise<T> {
  const over = new AbortController()
  const late = sleep(responseTimeoutMs, null, { signal: over.signal }).catch(() => null)
  try {
    const first = await Promise.race([response.then((value) => ({ value })), late])
    if (first !== null) return first.value
  } catch (error) {
    if (!(error instanceof ZooKeeperError)) throw error
    throw new LayoutProblem(`A request to the ensemble at ${connect} failed (${error.code}). Check its servers and --zookeeper.`)
  } finally {
    over.abort()
  }
  response.catch(() => {})
  throw new LayoutProblem(
    `No ZooKeeper server at ${connect} responded within ${responseTimeoutMs / 1000} s. Check --zookeeper, start the servers, or use --with-zookeeper.`,
  )
}

/** --fresh and --memory discard the data directory, but would leave the cluster's znodes behind. @throws LayoutProblem */
function checkDiscardable(existing: EnsembleCluster | null, options: { readonly fresh: boolean; readonly memory: boolean }): void {
  const id = existing?.clusterId ?? null
  if (existing === null || id === null || !(options.fresh || options.memory)) return
  const { chroot } = parseConnectString(existing.connect)
  throw new LayoutProblem(
    `The ensemble at ${existing.connect} holds cluster ${id}, which ${options.fresh ? '--fresh' : '--memory'} does not remove. Remove it with zkCli (${chroot === '' ? 'deleteall of /odradek, /brokers, /config and so on' : `deleteall ${chroot}`}), or use another chroot.`,
  )
}

/** The data directory and the ensemble must belong to the same cluster. @throws LayoutProblem */
function checkSameCluster(existing: EnsembleCluster | null, layout: Layout): void {
  if (existing === null || existing.clusterId === null) return
  const { clusterId } = formatOf(layout)
  if (clusterId === existing.clusterId) return
  throw new LayoutProblem(
    `The ensemble at ${existing.connect} holds cluster ${existing.clusterId}, but ${layout.directory} holds ${clusterId === null ? 'none yet' : `cluster ${clusterId}`}. Point --data at that cluster's directory, or use another chroot: host:port/chroot.`,
  )
}

/** Finds the ZooKeeper installation before anything is written. @throws LayoutProblem */
function installOf(quorum: MetadataQuorum): ZooKeeperInstall | null {
  if (quorum.kind !== 'own-ensemble') return null
  const found = findLocalZooKeeper(quorum.home)
  if ('problem' in found) throw new LayoutProblem(found.problem, exitCodes.usage)
  return found
}

async function startEnsemble(layout: Layout, install: ZooKeeperInstall, steps: EnsembleSteps): Promise<ZooKeeperEnsemble> {
  const members = layout.quorum.kind === 'own-ensemble' ? layout.quorum.members : []
  const directory = join(layout.directory, ensembleDirectory)
  const ensemble = new ZooKeeperEnsemble({
    directory,
    members,
    install,
    onEnd: (at) => steps.onEnd(at + 1, join(directory, `server-${at + 1}`, 'out.log')),
  })
  steps.onStarting(members.length === 1 ? 'starting 1 ZooKeeper server' : `starting ${members.length} ZooKeeper servers`)
  const stop = (): void => void ensemble.stop()
  steps.stopped.addEventListener('abort', stop)
  try {
    steps.stopped.throwIfAborted()
    await ensemble.start()
    return ensemble
  } catch (error) {
    await ensemble.stop()
    const why = steps.stopped.aborted ? 'the command was interrupted' : messageOf(error)
    throw new LayoutProblem(`ZooKeeper did not start: ${why}`, exitCodes.failed)
  } finally {
    steps.stopped.removeEventListener('abort', stop)
  }
}
