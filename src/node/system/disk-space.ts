import { spawnSync } from 'node:child_process'
import { statfsSync } from 'node:fs'
import { resolve } from 'node:path'
import type { Log } from '../../base/ports.ts'

/** The result of statfs(2). Only recent versions of Node report `frsize`. */
export interface FileSystemStats {
  readonly type: number
  readonly bsize: number
  readonly frsize?: number
  readonly blocks: number
  readonly bavail: number
}

export interface SpaceSource {
  readonly platform: NodeJS.Platform
  statfs(path: string): FileSystemStats
  /** The output of `df -Pk`; empty if the command failed. */
  df(path: string): string
}

/** FUSE_SUPER_MAGIC, which virtiofs reports too. */
const fuseType = 0x65735546
const usualBlockBytes = 4096
const dfTimeoutMs = 1_000
/** `df` may fail for a passing reason, such as a lack of file descriptors. It blocks, so it is not retried for ever. */
const dfAttemptsMax = 3

export const systemSpaceSource: SpaceSource = {
  platform: process.platform,
  statfs: (path) => statfsSync(path),
  df(path) {
    const { status, stdout } = spawnSync('df', ['-Pk', resolve(path)], { encoding: 'utf8', timeout: dfTimeoutMs })
    return status === 0 ? stdout : ''
  },
}

/**
 * Free and total bytes of a file system. Linux counts blocks in `frsize`; `bsize` is the preferred transfer size, which is 256 times larger
 * on a Docker Desktop bind mount. Where Node omits `frsize` and the two may differ, it is derived once per directory from the size that `df`
 * reports.
 */
export class DiskSpace {
  private readonly log: Pick<Log, 'write'>
  private readonly source: SpaceSource
  private readonly derived = new Map<string, number>()
  private readonly failures = new Map<string, number>()

  constructor(log: Pick<Log, 'write'>, source = systemSpaceSource) {
    this.log = log
    this.source = source
  }

  measure(path: string): { readonly free: number; readonly total: number } {
    const stats = this.source.statfs(path)
    const blockBytes = this.blockBytes(path, stats)
    return { free: stats.bavail * blockBytes, total: stats.blocks * blockBytes }
  }

  private blockBytes(path: string, { type, bsize, frsize = 0, blocks }: FileSystemStats): number {
    if (frsize > 0) return frsize
    if (this.source.platform !== 'linux' || blocks === 0 || (type !== fuseType && bsize === usualBlockBytes)) return bsize
    // Another file system may be mounted at the same path later.
    const key = `${type}:${bsize}:${path}`
    const known = this.derived.get(key)
    if (known !== undefined) return known
    const failures = this.failures.get(key) ?? 0
    if (failures === dfAttemptsMax) return bsize
    const totalKiB = Number(/\s(\d+)\s+\d+\s+-?\d+\s+(?:\d+%|-)\s/.exec(this.source.df(path))?.[1] ?? 0)
    if (totalKiB > 0) {
      // Rounded, because a file system such as ZFS changes its size between the two measurements.
      const blockBytes = bsize * 2 ** Math.round(Math.log2((totalKiB * 1024) / blocks / bsize))
      this.derived.set(key, blockBytes)
      return blockBytes
    }
    this.failures.set(key, failures + 1)
    if (failures + 1 === dfAttemptsMax) {
      this.log.write(
        'warn',
        'disk-block-size-unknown',
        `Cannot determine the block size of ${path}: Node ${process.versions.node} does not report it, and df failed. ` +
          `Assuming ${bsize} bytes, which may overstate the free disk space. Install df or upgrade Node.`,
      )
    }
    return bsize
  }
}
