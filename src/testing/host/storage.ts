import { join } from 'node:path'
import { type Disk, DiskError, type Ports } from '../../base/ports.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { readIdentity } from '../../node/log-directories.ts'
import { formatStorage } from '../../node/storage-format.ts'
import type { SendBuffers } from '../../node/system/send-buffers.ts'
import { isNodeDirectoryName, type NodeLayout } from './layout.ts'
import { UsageError } from './usage-error.ts'
import { VolatileDisk } from './volatile-disk.ts'

/** The directory that holds one subdirectory per node, in memory or on disk. It is locked from `open` to `close`. */
export class ClusterStorage {
  static readonly memoryRoot = '/memory'
  /** Returns the disk for a new process. */
  readonly createDisk: () => Disk
  private readonly root: string
  private readonly disk: Disk
  private readonly closeToOthers: (directory: string) => void
  private readonly lock: { release(): void }

  static async open(
    dataDir: string | undefined,
    nodes: readonly NodeLayout[],
    buffers: SendBuffers,
    { clock, log }: Pick<Ports, 'clock' | 'log'>,
  ): Promise<ClusterStorage> {
    if (dataDir === undefined) {
      const disk = new VolatileDisk(buffers, clock)
      return new ClusterStorage(
        ClusterStorage.memoryRoot,
        nodes,
        disk,
        () => disk,
        () => {},
      )
    }
    const { SystemDisk } = await import('../../node/system/disk.ts')
    const { closeDirectory } = await import('../../node/system/private-directory.ts')
    try {
      const createDisk = () => new SystemDisk(buffers, log).allowEstimatedBootId()
      return new ClusterStorage(dataDir, nodes, createDisk(), () => createDisk().failOnBusyFiles(), closeDirectory)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      const problem =
        error.code === 'EAGAIN'
          ? 'is in use by another cluster. Stop that cluster first, or give each cluster its own directory'
          : `cannot be used (${error.message}). It must be a directory that this user can write to`
      throw new UsageError(`dataDir ${dataDir} ${problem}.`, { cause: error })
    }
  }

  private constructor(
    root: string,
    nodes: readonly NodeLayout[],
    disk: Disk,
    createDisk: () => Disk,
    closeToOthers: (directory: string) => void,
  ) {
    this.closeToOthers = closeToOthers
    this.root = root
    this.createDisk = createDisk
    this.disk = disk
    this.disk.makeDirectory(root)
    this.lock = this.disk.lock(join(root, '.lock'))
    try {
      this.checkLayout(nodes)
    } catch (error) {
      this.close()
      throw error
    }
  }

  /** Formats the directories that are new, and returns the cluster id. */
  format({ clock, entropy }: Pick<Ports, 'clock' | 'entropy'>, configs: readonly ServerConfig[]): string {
    const { disk } = this
    const [known] = configs.flatMap((it) => readIdentity(disk, it.metadataLogDir) ?? [])
    const clusterId = known?.clusterId ?? entropy.uuid()
    // All directories are created first, so that an interrupted format leaves the complete layout.
    for (const config of configs) disk.makeDirectory(config.metadataLogDir)
    for (const config of configs) this.closeToOthers(config.metadataLogDir)
    for (const config of configs) formatStorage({ clock, disk, entropy }, config, { clusterId, ignoreFormatted: true })
    return clusterId
  }

  close(): void {
    this.lock.release()
  }

  /** With other nodes than before, partitions would lack their replicas, or brokers their metadata. */
  private checkLayout(nodes: readonly NodeLayout[]): void {
    const found = this.disk.list(this.root).filter(isNodeDirectoryName)
    const expected = nodes.map((it) => it.directoryName).sort()
    if (found.length === 0 || found.join() === expected.join()) return
    throw new UsageError(
      `dataDir ${this.root} holds a cluster with other nodes (${found.join(', ')}) than this one (${expected.join(', ')}). ` +
        "Pass the 'brokers' and 'combined' options that created it, or use an empty directory.",
    )
  }
}
