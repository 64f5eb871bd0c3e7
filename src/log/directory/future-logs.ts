import { assert } from '../../base/assert.ts'
import type { LogPorts } from '../options.ts'
import type { PartitionLog } from '../partition-log.ts'
import { renameForDeletion } from '../directory-names.ts'

/**
 * The logs of one directory that are part of a move between directories (KIP-113):
 *
 * - Future logs, `<topic>-<partition>.<unique>-future`, are filled from the current log in another directory until they are promoted.
 * - Replaced logs are closed, but stay on disk until the promoted log is durable under its new name.
 *
 * A directory never holds both the current and the future log of a partition, so they can share its checkpoint entries.
 */
export class FutureLogs {
  private readonly ports: LogPorts
  private readonly futures = new Map<string, PartitionLog>()
  /** The paths of future logs that failed to open. */
  private readonly unopened = new Map<string, string[]>()
  private readonly replaced = new Map<string, PartitionLog>()

  constructor(ports: LogPorts) {
    this.ports = ports
  }

  get open(): ReadonlyMap<string, PartitionLog> {
    return this.futures
  }

  /** Includes future logs that failed to open. */
  has(name: string): boolean {
    return this.futures.has(name) || this.unopened.has(name)
  }

  add(log: PartitionLog): void {
    const { name } = log
    assert(!this.futures.has(name), `two future logs of ${name} in one directory`)
    this.futures.set(name, log)
  }

  /** Opens a future log found at startup, unless the partition already has one. Rejects like `open`. */
  async addFound(name: string, path: string, open: () => Promise<PartitionLog>): Promise<void> {
    try {
      if (this.has(name)) this.addUnopened(name, path)
      else this.add(await open())
    } catch (error) {
      this.addUnopened(name, path)
      throw error
    }
  }

  private addUnopened(name: string, path: string): void {
    this.unopened.set(name, [...(this.unopened.get(name) ?? []), path])
  }

  /** Renames the partition's future logs for deletion, and returns the new paths. Throws DiskError. */
  remove(name: string): readonly string[] {
    const paths: string[] = []
    const log = this.futures.get(name)
    this.futures.delete(name)
    if (log !== undefined) paths.push(log.deleteOnDisk())
    for (const path of this.unopened.get(name) ?? []) paths.push(renameForDeletion(this.ports, path))
    this.unopened.delete(name)
    return paths
  }

  /** Forgets a future log that has become the current log, or that was set aside. */
  forget(name: string): void {
    this.futures.delete(name)
  }

  addReplaced(log: PartitionLog): void {
    this.replaced.set(log.name, log)
  }

  /** Like `remove`, for a replaced log. Throws DiskError. */
  removeReplaced(name: string): readonly string[] {
    const log = this.replaced.get(name)
    if (log === undefined) return []
    const paths = log.deleteOnDisk()
    this.replaced.delete(name)
    return [paths]
  }

  /** Closes all logs without writing. */
  abandon(): void {
    for (const log of this.futures.values()) log.abandon()
    this.futures.clear()
    this.replaced.clear()
  }
}
