import type { BorrowedBytes } from './borrowed.ts'
import type { LogEvent } from './log-events.ts'
import type { Millis, Timestamp, Uuid } from './units.ts'

/**
 * All that a node may ask of the world. `node/` implements these with the operating system, `sim/` with one seeded scheduler;
 * everything above is the same code in both.
 */
export interface Ports {
  readonly clock: Clock
  readonly entropy: Entropy
  readonly disk: Disk
  readonly network: Network
  readonly log: Log
  /** Absent where descriptors are unlimited. */
  readonly connectionBudget?: ConnectionBudget
}

/** A `node` connection leads to or comes from another broker, a controller or ZooKeeper. */
export type ConnectionKind = 'client' | 'node'

/** The part of the process's file descriptors that connections may use, shared by all its listeners and threads. */
export interface ConnectionBudget {
  /** Connections per listener that may wait beyond the client limit until their first request shows whether they come from a node. */
  readonly unidentifiedMax: number
  /** Null if one more connection fits; otherwise the limit and the remedy, for the log. */
  refusal(kind: ConnectionKind): string | null
  add(kind: ConnectionKind, change: 1 | -1): void
}

export interface Timer {
  cancel(): void
}

export interface Clock {
  /** Monotonic milliseconds from an arbitrary start, with a fraction. All timeouts are measured with it. */
  mono(): Millis
  /** Wall-clock milliseconds since 1970: for record timestamps and retention only, never for timeouts. */
  wall(): Timestamp
  /**
   * Calls `run` once, no earlier than `delay` milliseconds from now. Does not keep the process alive by itself. To wake a thread that rests costs more than most of what is
   * then done: what does not matter much in time says by how much it may be late, and is done when the thread is awake for something else.
   */
  after(delay: Millis, run: () => void, mayBeLateBy?: Millis): Timer
  /** Calls `run` at the end of the current turn of the event loop, before any more input is taken: where a turn's work is gathered. */
  endOfIteration(run: () => void): void
}

export interface Entropy {
  /** 0 .. 2^32-1 */
  uint32(): number
  uuid(): Uuid
}

/** The world failed on disk. `code` is the operating system's (`ENOSPC`, `EIO`, `ENOENT`, …). */
export class DiskError extends Error {
  override readonly name = 'DiskError'
  readonly code: string
  readonly path: string
  constructor(code: string, path: string, action: string) {
    super(`${action} ${path}: ${code}`)
    this.code = code
    this.path = path
  }
}

/** No bytes, no names or no quota left: nothing is wrong with what is on the disk, and it may pass. */
export function isOutOfSpace(error: unknown): error is DiskError & { readonly code: 'ENOSPC' | 'EDQUOT' } {
  return error instanceof DiskError && (error.code === 'ENOSPC' || error.code === 'EDQUOT')
}

const deadCodes: ReadonlySet<string> = new Set(['EIO', 'EROFS', 'ENXIO', 'ENODEV'])

/** The disk says that it does not work (any more). */
export function isDeadDisk(error: unknown): error is DiskError {
  return error instanceof DiskError && deadCodes.has(error.code)
}

/** The process, or the machine, may open no more files: nothing is wrong with any disk, and it may pass. */
export function isOutOfFiles(error: unknown): error is DiskError & { readonly code: 'EMFILE' | 'ENFILE' } {
  return error instanceof DiskError && (error.code === 'EMFILE' || error.code === 'ENFILE')
}

/**
 * Controls what a Disk does on EMFILE and ENFILE. It always closes cached files and retries first. If that does not help, `open`, `list`
 * and `readSmall` throw, having changed nothing, and all other calls wait for a descriptor.
 */
export interface Descriptors {
  /** Registers a cache. `release` closes some unused files, and returns false if it has none. */
  onShortage(release: () => boolean): void
  /** Throws EMFILE or ENFILE, naming `path`, unless a few descriptors are free. Use it before `waitingIfShort` to fail instead of blocking. */
  checkAvailable(path: string): void
  /** Runs synchronous work that must not stop halfway. Within it, every call blocks the thread until it gets its descriptor. */
  waitingIfShort<T>(work: () => T): T
}

/**
 * A file system. Calls without a Promise complete in the page cache within the turn; those with one go through the thread pool.
 * All of them throw (or reject with) DiskError.
 */
export interface Disk {
  readonly descriptors: Descriptors
  /** Opens for reading and writing. */
  open(path: string, options: { readonly create: boolean }): File
  exists(path: string): boolean
  /** Names in a directory, sorted; throws ENOENT when it is not there. */
  list(path: string): readonly string[]
  isDirectory(path: string): boolean
  /** Bytes of a file that is there. */
  sizeOf(path: string): number
  /** Makes the directory and its parents; no error if it is there. */
  makeDirectory(path: string): void
  rename(from: string, to: string): void
  /** No error if the file is not there. The name is gone at once, the room may be free a little later. */
  remove(path: string): void
  /** A file, or a directory with all it holds; no error if it is not there. Blocks until the room is free. */
  removeTree(path: string): void
  /** The same for a directory whose name nobody will use again, and without keeping the turn. */
  discardTree(path: string): Promise<void>
  /** A whole small file. */
  readSmall(path: string): Buffer
  /** A whole small file, replaced at once: temporary file, fsync, rename, fsync of the directory. Returns when it is durable. */
  replaceSmall(path: string, content: Buffer | string): Promise<void>
  /** As replaceSmall, blocking: for start-up, shutdown and votes. */
  replaceSmallSync(path: string, content: Buffer | string): void
  syncDirectory(path: string): Promise<void>
  /** As syncDirectory, blocking: for what is made before anything runs. */
  syncDirectoryNow(path: string): void
  /** Free and total bytes of the file system that holds `path`. */
  space(path: string): { readonly free: number; readonly total: number }
  /** Takes an exclusive lock for the life of this process; throws EAGAIN when another live process holds it. */
  lock(path: string): { release(): void }
  /**
   * Names the run of the machine (Linux: `/proc/sys/kernel/random/boot_id`): while it is the same, what a process has written is still to be read after
   * the process has died, synced or not. Null where the system does not tell.
   */
  bootId(): string | null
  /**
   * For what is read from a file to be sent: a connection of the same process that has sent it may give the memory out again. So it goes into one
   * `Connection.write` and nowhere else, or is dropped. Its content is arbitrary.
   */
  bufferToSend(bytes: number): Buffer
  /**
   * Parts of `memory` go into `Connection.write` as they are, and it is to be used again: `onSent` is called for each of them that has left, and never for one that
   * does not.
   */
  watchSent(memory: Buffer, onSent: () => void): void
}

export interface File {
  readonly path: string
  size(): number
  /** Writes all of the buffers at `position`, or throws; a short write (a full disk) throws ENOSPC. */
  write(position: number, buffers: readonly Buffer[]): void
  /** As write, through the thread pool. */
  writeAsync(position: number, buffers: readonly Buffer[]): Promise<void>
  /** Fills `into` from `position`; returns the bytes read, fewer only at the end of the file. Blocks: for small or cached reads. */
  read(position: number, into: Buffer): number
  /** As read, through the thread pool: for data that may be cold. */
  readAsync(position: number, into: Buffer): Promise<number>
  truncate(size: number): void
  /** fdatasync. After it has failed once, the file must not be trusted again. */
  sync(): Promise<void>
  /** fdatasync, blocking: for the metadata quorum's elections and truncations, in a thread of its own. */
  syncNow(): void
  close(): void
}

export interface Network {
  /** Resolves when connected; rejects with NetworkError. */
  dial(host: string, port: number, options: { readonly timeoutMs: Millis }): Promise<Connection>
  /** Rejects with NetworkError (`EADDRINUSE`, `EADDRNOTAVAIL`, `EACCES`). */
  listen(host: string, port: number, onConnection: (connection: Connection) => void): Promise<Listener>
}

/** `code` is the operating system's: ECONNREFUSED is positive proof that nothing listens there; ETIMEDOUT proves nothing. */
export class NetworkError extends Error {
  override readonly name = 'NetworkError'
  readonly code: string
  constructor(code: string, message: string) {
    super(message)
    this.code = code
  }
}

export interface Listener {
  readonly host: string
  readonly port: number
  /** Takes no more connections. */
  close(): Promise<void>
}

export interface ConnectionEvents {
  /** The bytes are good until this returns: their memory is then used for what comes next, on whatever connection. */
  readonly onData: (bytes: BorrowedBytes) => void
  /** Where it would like to have the bytes that come next: good until the next `onData`. Null: anywhere. A connection may ask, or not. */
  roomForMore?(): Buffer | null
  /** What was written has been taken by the peer's kernel after `write` had said false. */
  onDrain(): void
  /** Exactly once, and last. `code` is null for an orderly end. */
  onClose(code: string | null): void
}

export interface Connection {
  readonly remoteHost: string
  readonly remotePort: number
  readonly localPort: number
  /** Must be called once, in the turn in which the connection was handed over. */
  start(events: ConnectionEvents): void
  /**
   * Takes the buffers as they are (they must not change until sent; those of `Disk.bufferToSend` are not the caller's any more). False: stop writing
   * until `onDrain`.
   */
  write(buffers: readonly Buffer[]): boolean
  /** Bytes taken by `write` that the kernel has not taken yet. */
  pendingBytes(): number
  pause(): void
  resume(): void
  /** Sends what is pending, then closes. */
  end(): void
  /** Closes at once. */
  destroy(): void
}

export type LogLevel = 'debug' | 'info' | 'warn' | 'error'

/** One line for a person, with fields for a program. `event` is a stable name such as `leader-changed`. */
export interface Log {
  write(level: LogLevel, event: LogEvent, message: string, fields?: Readonly<Record<string, string | number | boolean | null>>): void
}
