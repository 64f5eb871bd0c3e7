import { join } from 'node:path'
import { addressOf } from '../base/address.ts'
import type { Disk, Ports } from '../base/ports.ts'
import { type NodeId, partitionName } from '../base/units.ts'
import type { Environment } from '../config/environment.ts'
import type { ServerConfig } from '../config/server-config.ts'
import type { DirectoryIdentity } from '../log/checkpoints.ts'
import { parsePartitionName } from '../log/directory-names.ts'
import { ELR_VERSION } from '../metadata/supported-features.ts'
import { MetadataLogError, metadataTopic } from '../metadata/quorum/metadata-log.ts'
import { QuorumStateError } from '../metadata/quorum/quorum-state.ts'
import { type Recovery, recoverQuorum } from '../metadata/quorum/recovery/recover.ts'
import { partitionsOf, remainingCandidates } from '../metadata/quorum/recovery/recovered-records.ts'
import { readStoredMetadata, type StoredMetadata } from '../metadata/quorum/recovery/stored-metadata.ts'
import { exitCodes, StartProblem, usageProblem } from './exit-codes.ts'
import { checkFeatureLevels } from './feature-check.ts'
import { checkDirectories, type Identities, lockExistingDirectories } from './log-directories.ts'
import { environmentName, loadServerConfig } from './server-properties.ts'
import { type ServerArguments, sourcesOf } from './server-sources.ts'
import { clusterNameIn } from '../config/tables/cluster-name.ts'
import { pathExists } from './system/files.ts'

export interface SurvivorReport {
  readonly clusterId: string
  readonly nodeId: NodeId
  readonly directory: string
  readonly quorum: 'static' | 'dynamic'
  /** Empty for a static quorum whose configuration does not name them. */
  readonly voters: readonly NodeId[]
  readonly lastEpoch: number
  readonly logEndOffset: number
  readonly lastWrittenAt: string
  /** The log was corrupt, and had not been fetched again in full. */
  readonly hasLostRecords: boolean
  readonly brokers: readonly NodeId[]
  readonly topics: number
  readonly partitions: number
  readonly hasEligibleLeaderReplicas: boolean
  /** Logs on this node that the metadata does not assign to it. */
  readonly unknownLogs: readonly string[]
  /** Partitions that only an excluded broker can lead cleanly. */
  readonly onlyOnExcludedBrokers: readonly string[]
}

/** A stopped controller whose directories this process has locked. */
export class Survivor {
  readonly release: () => void
  private readonly ports: Ports
  private readonly config: ServerConfig
  private readonly source: string
  private readonly directory: string
  private readonly identities: Identities
  private readonly identity: DirectoryIdentity
  private readonly stored: StoredMetadata

  /** @throws StartProblem, DiskError */
  constructor(ports: Ports, given: ServerArguments, environment: Environment) {
    const { path, variables, overrides } = sourcesOf(given, environment, pathExists, ports.log)
    const config = loadServerConfig(path, overrides, ports.log, variables)
    this.ports = ports
    this.config = config
    this.source = path ?? environmentName
    this.directory = join(config.metadataLogDir, `${metadataTopic}-0`)
    if (config.zookeeper !== null) throw usageProblem('This node stores its metadata in ZooKeeper. Restore the ZooKeeper ensemble instead.')
    if (!config.processRoles.includes('controller'))
      throw usageProblem(`Node ${config.nodeId} is not a controller, so it stores no metadata. Run this command on a controller.`)
    this.identities = checkDirectories(ports.disk, config, this.source)
    const identity = this.identities.get(config.metadataLogDir)
    if (identity === undefined) throw new StartProblem(exitCodes.directory, `${config.metadataLogDir} is not formatted.`)
    this.identity = identity
    this.release = lockExistingDirectories(ports.disk, { ...config, logDirs: this.workingDirectories })
    try {
      checkFeatureLevels(ports.disk, config, this.source)
      this.stored = readSurviving(ports.disk, this.directory)
    } catch (error) {
      this.release()
      throw error
    }
  }

  get clusterName(): string | null {
    return clusterNameIn(this.config.staticConfig, this.stored.image.configs.clusterDefaults())
  }

  private get workingDirectories(): readonly string[] {
    return this.config.logDirs.filter((it) => this.identities.has(it))
  }

  /** @throws StartProblem if an excluded broker is unknown */
  report(excludedBrokers: readonly NodeId[]): SurvivorReport {
    const { image, voters, lastEpoch, endOffset, lastWrittenAt, hasLostRecords } = this.stored
    const brokers = [...image.brokers.all()].map(({ id }) => id).sort((a, b) => a - b)
    const unknown = excludedBrokers.find((id) => !brokers.includes(id))
    if (unknown !== undefined)
      throw usageProblem(`--exclude-broker: broker ${unknown} is not registered. The brokers are ${brokers.join(', ')}.`)
    const stranded = partitionsOf(image).filter(
      (it) => remainingCandidates(it, excludedBrokers).length === 0 && remainingCandidates(it, []).length > 0,
    )
    return {
      clusterId: this.identity.clusterId,
      nodeId: this.config.nodeId,
      directory: this.directory,
      quorum: voters === null ? 'static' : 'dynamic',
      voters: (voters?.voters ?? this.config.controllerQuorumVoters).map(({ id }) => id),
      lastEpoch,
      logEndOffset: endOffset,
      lastWrittenAt: new Date(lastWrittenAt).toISOString(),
      hasLostRecords,
      brokers,
      topics: image.topics.size,
      partitions: image.topics.partitionCount,
      hasEligibleLeaderReplicas: image.features.level(ELR_VERSION) > 0,
      unknownLogs: this.workingDirectories.flatMap((path) => this.ports.disk.list(path).filter((name) => this.isUnknownLog(name))),
      onlyOnExcludedBrokers: stranded.map((it) => partitionName(image.topics.byId(it.topicId)?.name ?? it.topicId, it.partition)),
    }
  }

  private isUnknownLog(name: string): boolean {
    const at = parsePartitionName(name)
    if (at === null || at.topic === metadataTopic) return false
    return this.stored.image.topics.byName(at.topic)?.partitions[at.partition]?.replicas.includes(this.config.nodeId) !== true
  }

  /** Call before asking for confirmation. @throws StartProblem */
  checkRecoverable(): void {
    const { controllerQuorumVoters: voters } = this.config
    if (voters.length === 0) return
    const servers = voters.map(addressOf).join(',')
    throw usageProblem(
      `Recovery creates a dynamic quorum, but ${this.source} sets controller.quorum.voters. Formatted controllers with that setting would form ` +
        `a second quorum. On every node, replace it with controller.quorum.bootstrap.servers=${servers}. Nothing was changed.`,
    )
  }

  /** Rejects with StartProblem, DiskError. */
  async recover(excludedBrokers: readonly NodeId[]): Promise<Recovery> {
    this.checkRecoverable()
    const endpoints = this.config.controllerAdvertisedListeners.map(({ name, host, port }) => ({ name, host, port }))
    const voter = { id: this.config.nodeId, directoryId: this.identity.directoryId, endpoints }
    return recoverQuorum(this.ports, this.stored, { directory: this.directory, voter, excludedBrokers })
  }
}

function readSurviving(disk: Disk, directory: string): StoredMetadata {
  const remedy = 'Use another controller, or restore this directory from a backup.'
  try {
    const stored = readStoredMetadata(disk, directory)
    if (stored.image.isEmpty) throw new MetadataLogError(`${directory} holds no metadata`)
    return stored
  } catch (error) {
    if (error instanceof QuorumStateError) throw new StartProblem(exitCodes.directory, `${directory}/quorum-state is corrupt. ${remedy}`)
    throw error instanceof MetadataLogError ? new StartProblem(exitCodes.directory, `${error.message}. ${remedy}`) : error
  }
}
