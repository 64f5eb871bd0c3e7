import type { ConnectionBudget, ConnectionKind } from '../../base/ports.ts'

/** How the descriptor limit of a process is divided. All values count descriptors. */
export interface DescriptorShares {
  /** Node.js and its threads, listeners, locks, the metadata log, checkpoints being written, and spare descriptors. */
  readonly runtime: number
  /** Connections to and from other nodes. Clients cannot use these. */
  readonly nodes: number
  /** The cache of open segment and index files. */
  readonly logFiles: number
  /** Deleted files whose last descriptor is closed in the thread pool. */
  readonly deletedFiles: number
  readonly clients: number
}

const runtimeMax = 96
const nodesMin = 48
const nodesMax = 2_048
const deletedFilesMax = 1_024

export function sharesOf(limit: number): DescriptorShares {
  const runtime = Math.min(runtimeMax, Math.floor((limit * 5) / 8))
  const rest = limit - runtime
  const nodes = Math.floor(Math.min(nodesMax, Math.max(rest / 8, Math.min(nodesMin, rest / 3))))
  const logFiles = Math.floor(rest / 4)
  const deletedFiles = Math.floor(Math.min(deletedFilesMax, rest / 32))
  return { runtime, nodes, logFiles, deletedFiles, clients: rest - nodes - logFiles - deletedFiles }
}

/** Positions in the shared counters. */
const at = { limit: 0, client: 1, node: 2 } as const

/**
 * The descriptor budget of one process. Each thread has its own instance over the same shared counters.
 *
 * A cluster can need more node connections than their share. The excess takes unused client slots first, then up to half of the log file cache.
 */
export class DescriptorBudget implements ConnectionBudget {
  /** Pass this to the constructor in another thread. */
  readonly counters: Int32Array
  private readonly readLimit: (() => number) | undefined

  /** `readLimit` is called for each new connection, so that a limit changed with prlimit takes effect. */
  constructor(counters: Int32Array, readLimit?: () => number) {
    this.counters = counters
    this.readLimit = readLimit
    this.refreshLimit()
  }

  static create(readLimit: () => number): DescriptorBudget {
    return new DescriptorBudget(new Int32Array(new SharedArrayBuffer(3 * Int32Array.BYTES_PER_ELEMENT)), readLimit)
  }

  get limit(): number {
    return Atomics.load(this.counters, at.limit)
  }

  get shares(): DescriptorShares {
    return sharesOf(this.limit)
  }

  get logFilesMax(): number {
    const { logFiles, clients, nodes } = this.shares
    const borrowed = Math.max(0, this.count('client') + this.count('node') - clients - nodes)
    return logFiles - Math.min(borrowed, Math.floor(logFiles / 2))
  }

  get unidentifiedMax(): number {
    return Math.max(2, Math.floor(this.shares.nodes / 8))
  }

  refusal(kind: ConnectionKind): string | null {
    this.refreshLimit()
    const { clients, nodes, logFiles } = this.shares
    const open = { client: this.count('client'), node: this.count('node') }
    // Clients can exceed their share after the limit was lowered; that must not lock out nodes.
    const isFull =
      kind === 'client'
        ? open.client + Math.max(0, open.node - nodes) >= clients
        : Math.min(open.client, clients) + open.node >= clients + nodes + Math.floor(logFiles / 2)
    if (!isFull) return null
    return (
      `${open[kind]} ${kind} connections are open, the most that the file descriptor limit of ${this.limit} allows. ` +
      'Close unused clients, lower connections.max.idle.ms, or raise the limit (ulimit -n, or LimitNOFILE with systemd)'
    )
  }

  add(kind: ConnectionKind, change: 1 | -1): void {
    Atomics.add(this.counters, at[kind], change)
  }

  count(kind: ConnectionKind): number {
    return Atomics.load(this.counters, at[kind])
  }

  private refreshLimit(): void {
    if (this.readLimit !== undefined) Atomics.store(this.counters, at.limit, this.readLimit())
  }
}
