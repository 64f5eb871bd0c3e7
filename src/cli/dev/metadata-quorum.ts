import { exitCodes } from '../../node/exit-codes.ts'
import type { EnsembleMember } from '../ensemble/launcher.ts'
import { parseConnectString, ZooKeeperSettingError } from '../../metadata/zookeeper/client/connect-string.ts'
import { LayoutProblem } from './layout-problem.ts'

/** Where the cluster keeps its metadata: in a KRaft quorum, in a ZooKeeper ensemble that `dev` starts, or in an existing ensemble. */
export type MetadataQuorum =
  | { readonly kind: 'kraft' }
  | { readonly kind: 'own-ensemble'; readonly members: readonly EnsembleMember[]; readonly home: string | undefined }
  | { readonly kind: 'ensemble'; readonly connect: string }

export interface QuorumOptions {
  /** The first node's port. */
  readonly port: number
  /** The `zookeeper.connect` string of an existing ensemble. */
  readonly zookeeper?: string
  /** The number of ZooKeeper servers to start: 1 or 3. */
  readonly withZookeeper?: number
  /** The directory with the jars for those servers. */
  readonly zookeeperHome?: string
}

/** The subdirectory of the data directory in which the started ZooKeeper servers keep their data. */
export const ensembleDirectory = 'zookeeper'

/** Offsets of the ZooKeeper ports from the first node's port. The controller ports start at offset 1,000. */
const clientPortDistance = 1_050
const quorumPortDistance = 1_060
const electionPortDistance = 1_070

/** @throws LayoutProblem */
export function quorumOf({ port, zookeeper, withZookeeper, zookeeperHome }: QuorumOptions): MetadataQuorum {
  if (zookeeper !== undefined && withZookeeper !== undefined)
    throw usage('--zookeeper joins an existing ensemble and --with-zookeeper starts a new one. Use only one of them.')
  if (zookeeperHome !== undefined && withZookeeper === undefined) throw usage('--zookeeper-home requires --with-zookeeper.')
  if (withZookeeper !== undefined) return { kind: 'own-ensemble', members: ensembleMembers(port, withZookeeper), home: zookeeperHome }
  if (zookeeper === undefined) return { kind: 'kraft' }
  chrootOf(zookeeper)
  return { kind: 'ensemble', connect: zookeeper }
}

function usage(message: string): LayoutProblem {
  return new LayoutProblem(message, exitCodes.usage)
}

function ensembleMembers(port: number, servers: number): readonly EnsembleMember[] {
  return Array.from({ length: servers }, (_, at) => ({
    clientPort: port + clientPortDistance + at,
    quorumPort: port + quorumPortDistance + at,
    electionPort: port + electionPortDistance + at,
  }))
}

function chrootOf(connect: string): string {
  try {
    return parseConnectString(connect).chroot
  } catch (error) {
    if (error instanceof ZooKeeperSettingError) throw usage(`--zookeeper: ${error.message}.`)
    throw error
  }
}

export const kraftName = 'a KRaft quorum'

/**
 * Describes the quorum for cluster.json, so that a later run cannot look for the metadata elsewhere. The ZooKeeper texts are stored on disk
 * and must not change. An ensemble's addresses may change, so only its chroot counts.
 */
export function describeQuorum(quorum: MetadataQuorum): string {
  switch (quorum.kind) {
    case 'kraft':
      return kraftName
    case 'own-ensemble':
      return quorum.members.length === 1 ? '--with-zookeeper 1' : '--with-zookeeper'
    case 'ensemble':
      return `--zookeeper with ${chrootOf(quorum.connect) === '' ? 'no chroot' : `chroot ${chrootOf(quorum.connect)}`}`
  }
}

/** The nodes' `zookeeper.connect`; null with a KRaft quorum. */
export function zookeeperConnect(quorum: MetadataQuorum): string | null {
  switch (quorum.kind) {
    case 'kraft':
      return null
    case 'own-ensemble':
      return quorum.members.map((it) => `127.0.0.1:${it.clientPort}`).join(',')
    case 'ensemble':
      return quorum.connect
  }
}

/** The quorum's lines for every node's server.properties. */
export function quorumProperties(
  quorum: MetadataQuorum,
  all: readonly { readonly id: number; readonly controllerPort: number }[],
): readonly string[] {
  const connect = zookeeperConnect(quorum)
  if (connect !== null) return [`zookeeper.connect=${connect}`]
  return [
    'process.roles=broker,controller',
    `controller.quorum.voters=${all.map((it) => `${it.id}@127.0.0.1:${it.controllerPort}`).join(',')}`,
  ]
}

/** The ports of the ZooKeeper servers that `dev` starts. */
export function ensemblePorts(quorum: MetadataQuorum): readonly number[] {
  if (quorum.kind !== 'own-ensemble') return []
  return quorum.members.flatMap((it) => [it.clientPort, it.quorumPort, it.electionPort])
}
