import type { BorrowedBytes } from './borrowed.ts'
import type { FileRange, Piece, RangeVerification } from './file-range.ts'
import type { LogEvent } from './log-events.ts'
import type { LogLevels } from './log-levels.ts'
import type { ObjectStore, ObjectStoreSettings } from './object-store.ts'
import type { CertificateStatus, StoreDescription, StoreProblem, TlsChangeRules, TlsSettings, TlsUse } from './tls-settings.ts'
import type { Millis, Timestamp, Uuid } from './units.ts'

/**
 * All of a node's access to the outside. `node/` implements these interfaces with the operating system, and `sim/` with a seeded scheduler.
 * The code above them is the same in both.
 */
export interface Ports {
  readonly clock: Clock
  readonly entropy: Entropy
  readonly disk: Disk
  readonly network: Network
  readonly log: Log
  /** Absent in simulation, where work takes no time. */
  readonly thread?: Thread
  /** Absent in simulation. */
  readonly http?: Http
  /** Absent where connections cannot send file ranges. */
  readonly pageCache?: PageCache | undefined
  /** Absent where descriptors are unlimited. */
  readonly connectionBudget?: ConnectionBudget
  /** Absent where the network has no TLS. */
  readonly tlsStores?: TlsStores
  /** Sends no request. Absent where there is no remote storage. */
  readonly openObjectStore?: (settings: ObjectStoreSettings) => Promise<ObjectStore>
}

/**
 * The certificates behind `network`, which reload when their files change. Callers of `listen` and `dial` always pass the `initial`
 * settings, from the static configuration, and these identify the certificates here.
 */
export interface TlsStores {
  /** Loads the certificates ahead of their first use. Rejects with TlsSettingError. */
  load(initial: TlsSettings): Promise<void>
  /** From now on, a change of the stores is refused if it would break `use`. */
  protect(initial: TlsSettings, use: TlsUse): void
  /** The reason why `next` cannot replace the loaded settings, or null. */
  problemOf(initial: TlsSettings, next: TlsSettings, rules: TlsChangeRules): Promise<string | null>
  /** New connections use `next` once it has passed the checks. Until then they keep the previous certificates, and `problems` says why. */
  update(initial: TlsSettings, next: TlsSettings): void
  /** Like `update`, for dynamic settings that a starting node finds in the metadata. They only have to load. */
  restore(initial: TlsSettings, stored: TlsSettings): void
  /** Reports invalid dynamic settings, until the next `update`. */
  refuse(initial: TlsSettings, problem: string): void
  problems(): readonly StoreProblem[]
  /** The certificates in use, as inline settings. Another thread or process must get these, because the files may have been refused. */
  snapshotOf(initial: TlsSettings): TlsSettings
  /** The settings that new connections use. */
  currentOf(initial: TlsSettings): TlsSettings
  /** The certificates that this thread has loaded. */
  certificates(): readonly CertificateStatus[]
  describe(): readonly StoreDescription[]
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
  /** Monotonic milliseconds since an arbitrary origin, with a fractional part. Use it for all timeouts. */
  mono(): Millis
  /** Wall-clock milliseconds since 1970: for record timestamps and retention only, never for timeouts. */
  wall(): Timestamp
  /** The time that a test has skipped, which `wall` includes. Unlike any other step of the wall clock, it counts as having passed. */
  skippedMs?(): Millis
  /**
   * Calls `run` once, no earlier than `delay` milliseconds from now. The timer does not keep the process alive. Waking an idle thread costs
   * more than most callbacks, so `mayBeLateBy` lets the timer share a wake-up with other work.
   */
  after(delay: Millis, run: () => void, mayBeLateBy?: Millis): Timer
  /** Calls `run` at the end of the current event-loop iteration, before further input is read. Use it to batch the iteration's work. */
  endOfIteration(run: () => void): void
  /** Calls `run` when the current callback and its microtasks have ended. Without it, `endOfIteration` is the nearest later point. */
  afterMicrotasks?(run: () => void): void
}

/** Totals since the start. */
export interface ThreadTimes {
  /** The CPU time of the whole process, which includes the garbage collector's threads. */
  readonly cpuMs: Millis
  /** The time that this thread has spent in blocking disk calls. */
  readonly diskMs: Millis
}

export interface Thread {
  times(): ThreadTimes
  /** Uses all the CPU time that it gets, until `ms` have passed. */
  spin(ms: Millis): void
}

export interface Entropy {
  /** 0 .. 2^32-1 */
  uint32(): number
  uuid(): Uuid
}

/** A failed disk operation. `code` is the system error code (`ENOSPC`, `EIO`, `ENOENT`, …). */
export class DiskError extends Error {
  override readonly name = 'DiskError'
  readonly code: string
  readonly path: string
  /** Whatever the code, the kernel may then have dropped earlier writes. */
  readonly isFailedSync: boolean
  constructor(code: string, path: string, action: string) {
    super(`${action} ${path}: ${code}`)
    this.isFailedSync = action === 'sync' || action === 'fdatasync'
    this.code = code
    this.path = path
  }
}

/** The disk is out of bytes, inodes or quota. Its data is intact, and the condition may be temporary. */
export function isOutOfSpace(error: unknown): error is DiskError & { readonly code: 'ENOSPC' | 'EDQUOT' } {
  return error instanceof DiskError && (error.code === 'ENOSPC' || error.code === 'EDQUOT')
}

/** The file is missing or has an unreadable sector. Only these errors justify rebuilding a file: others say nothing about its content. */
export function isLost(error: unknown): boolean {
  return error instanceof DiskError && (error.code === 'ENOENT' || error.code === 'EIO')
}

/** ESTALE is a lost NFS export, and ENOTCONN a FUSE daemon that has exited. ext4 and XFS report corruption with EUCLEAN and EBADMSG. */
const deadCodes: ReadonlySet<string> = new Set(['EIO', 'EROFS', 'ENXIO', 'ENODEV', 'ESTALE', 'ENOTCONN', 'EUCLEAN', 'EBADMSG'])

/** The error means that the disk has failed. */
export function isDeadDisk(error: unknown): error is DiskError {
  return error instanceof DiskError && deadCodes.has(error.code)
}

/**
 * No descriptor is available: the process or the system has run out, or another program on Windows does not share the file (ESHARING). No
 * disk has failed, and the condition may be temporary.
 */
export function isOutOfFiles(error: unknown): error is DiskError & { readonly code: 'EMFILE' | 'ENFILE' | 'ESHARING' } {
  return error instanceof DiskError && (error.code === 'EMFILE' || error.code === 'ENFILE' || error.code === 'ESHARING')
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

/** A file is opened for reading and writing. `readOnly` also opens one without write permission, such as a snapshot that Kafka wrote. */
export type OpenOptions = { readonly create: boolean } | { readonly create: false; readonly readOnly: true }

export interface FileTimes {
  /** Equals `modifiedAt` if the file system does not record it. */
  readonly createdAt: Timestamp
  /** With the fraction of a millisecond, if the file system has it. */
  readonly modifiedAt: Timestamp
}

/**
 * A file system. Calls that return no Promise complete synchronously in the page cache; the others use the thread pool. All of them throw
 * or reject with DiskError.
 */
export interface Disk {
  readonly descriptors: Descriptors
  open(path: string, options: OpenOptions): File
  /** False only if the path does not exist. A failed lookup throws, as in `isDirectory`. */
  exists(path: string): boolean
  /** The sorted names in a directory. Throws ENOENT if it does not exist. */
  list(path: string): readonly string[]
  isDirectory(path: string): boolean
  /** The size of an existing file, in bytes. */
  sizeOf(path: string): number
  timesOf(path: string): FileTimes
  /** Sets a file's modification time, if the file system allows it. No fsync is sure to cover it. */
  setModifiedTime(path: string, time: Timestamp): void
  /** Creates the directory and its parents, unless it exists. */
  makeDirectory(path: string): void
  /** Removes all permissions of users outside the owner's group from a file or directory with credentials, if the file system allows it. */
  restrictAccess(path: string): void
  rename(from: string, to: string): void
  /** Creates a hard link. Not every file system can, so callers must be able to copy instead. */
  link?(from: string, to: string): void
  /** Ignores a missing file. The name is removed immediately; the space may be freed slightly later. */
  remove(path: string): void
  /** Deletes a file or a directory tree, ignoring a missing one. Blocks until the space is freed. */
  removeTree(path: string): void
  /** Deletes a directory tree asynchronously. Its name must never be reused. */
  discardTree(path: string): Promise<void>
  /** Reads a whole small file. */
  readSmall(path: string): Buffer
  /** Replaces a small file atomically (temporary file, fsync, rename, directory fsync). Resolves when the content is durable. */
  replaceSmall(path: string, content: Buffer | string): Promise<void>
  /** A blocking `replaceSmall`, for start-up, shutdown and votes. */
  replaceSmallSync(path: string, content: Buffer | string): void
  syncDirectory(path: string): Promise<void>
  /** A blocking `syncDirectory`, for directories that are created before the node runs. */
  syncDirectoryNow(path: string): void
  /** Free and total bytes of the file system that holds `path`. */
  space(path: string): { readonly free: number; readonly total: number }
  /** Takes an exclusive lock for the life of this process; throws EAGAIN when another live process holds it. */
  lock(path: string): { release(): void }
  /**
   * Identifies the current boot of the machine (`/proc/sys/kernel/random/boot_id` on Linux), or null if unavailable. While it is unchanged,
   * the writes of a crashed process are still readable, whether or not they were synced.
   */
  bootId(): string | null
  /**
   * Identifies a file as `file@device`, without spaces. A copy has another `file`. `device` changes when the disk is attached again, and holds
   * only until a reboot. A part that the system does not provide is empty, and so is the stamp of a missing file. A failed lookup throws.
   */
  stampOf?(path: string): string
  /**
   * Returns an uninitialized buffer for data that is read in order to be sent. The memory is reused after a connection of this process has
   * sent it, so pass it to at most one `Connection.write` and do not use it afterwards.
   */
  bufferToSend(bytes: number): Buffer
  /**
   * Tracks reusable memory whose slices go to `Connection.write` without a copy. `onSent` is called once for each slice that has been sent,
   * and never for a slice that is not.
   */
  watchSent(memory: Buffer, onSent: () => void): void
}

export interface File {
  readonly path: string
  size(): number
  /** Writes all buffers at `position`, or throws. A short write, as on a full disk, throws ENOSPC. */
  write(position: number, buffers: readonly Buffer[]): void
  /** Like `write`, in the thread pool. */
  writeAsync(position: number, buffers: readonly Buffer[]): Promise<void>
  /**
   * Fills `into` from `position` and returns the byte count, which is short only at the end of the file. Blocks: use it for small or cached
   * reads.
   */
  read(position: number, into: Buffer): number
  /** Like `read`, in the thread pool, for data that may not be cached. */
  readAsync(position: number, into: Buffer): Promise<number>
  truncate(size: number): void
  /**
   * fdatasync. After one failure, the file must never be considered durable again. An urgent call overtakes the fsyncs that wait for a
   * thread, so its duration shows the disk's latency and not the length of the queue.
   */
  sync(isUrgent?: boolean): Promise<void>
  /** A blocking fdatasync, for the elections and truncations of the metadata quorum, which has its own thread. */
  syncNow(): void
  close(): void
}

/** The reason why a broker sends no file ranges. `doctor` explains each. */
export type SlowReadCause = 'disabled' | 'runtime' | 'ffi' | 'blocked' | 'file-system'

export interface PageCache {
  /** The total that connections have sent without a copy. */
  readonly sentBytes: number
  /** The total that TLS connections have copied from ranges. */
  readonly copiedBytes: number
  /** The first call starts to load the system calls, which may prove unavailable. */
  isReady(): boolean
  /** Loads the system calls. Null if they work. */
  slowReadCause(): Promise<SlowReadCause | null>
  /** Whether a read of these bytes needs no disk. */
  holds(file: File, position: number, length: number): boolean
  /** True once after another program has written to the file. Throws DiskError. */
  takeForeignWrite(file: File): boolean
  /**
   * The range outlasts the file's deletion, and may be dropped unsent. Truncating it resets its connection. Null if too many files have
   * unsent ranges. Throws DiskError.
   */
  lend(file: File, position: number, length: number, verification: RangeVerification): FileRange | null
}

export interface DialOptions {
  /** Includes the TLS handshake, unless `handshakeTimeoutMs` is set. The first lookup of a host name may take as long again. */
  readonly timeoutMs: Millis
  readonly handshakeTimeoutMs?: Millis
  /** Another address of the same server, for TCP. The certificate must still name the dialled host. */
  readonly via?: { readonly host: string; readonly port: number } | undefined
  /** TCP is connected, and the TLS handshake begins. Until the dial settles, `abort` fails it with ETIMEDOUT. */
  readonly onHandshakeStarted?: (abort: () => void) => void
  readonly tls?: TlsSettings | undefined
}

export interface ListenOptions {
  readonly tls?: TlsSettings | undefined
}

export interface Network {
  /** Resolves when connected. Rejects with NetworkError, whose code is `tlsFailedCode` if the TLS handshake fails. */
  dial(host: string, port: number, options: DialOptions): Promise<Connection>
  /**
   * Rejects with NetworkError (`EADDRINUSE`, `EADDRNOTAVAIL`, `EACCES`) or TlsSettingError. A TLS connection is passed to `onConnection`
   * before its handshake, so that connection limits apply to handshakes.
   */
  listen(host: string, port: number, onConnection: (connection: Connection) => void, options?: ListenOptions): Promise<Listener>
}

export type OutgoingNetwork = Pick<Network, 'dial'>

/** The `cause` of such an error is the code from OpenSSL or the system, if there is one. */
export const tlsFailedCode = 'ETLS'

/** Narrows the code of a failed dial. */
export type DialFailure =
  /** No CA of the trust store has issued the server's certificate. */
  | 'untrusted-certificate'
  /** The server's certificate does not name the host. */
  | 'certificate-name'
  /** The last known address refuses connections, and no recent lookup confirms it. */
  | 'unconfirmed-address'
  | 'outside-test-cluster'

/** `code` is the system error code. ECONNREFUSED proves that nothing listens at the address; ETIMEDOUT proves nothing. */
export class NetworkError extends Error {
  override readonly name = 'NetworkError'
  readonly code: string
  readonly reason: DialFailure | undefined
  /** Set if a listener cannot bind. */
  listenAddress: { readonly host: string; readonly port: number } | undefined
  constructor(code: string, message: string, reason?: DialFailure) {
    super(message)
    this.reason = reason
    this.code = code
  }
}

/** Requests to an OAuth identity provider or a schema registry. */
export interface Http {
  /** Never follows a redirect. A `file:` URL is read, with status 200. Rejects with NetworkError. */
  fetch(request: HttpRequest): Promise<HttpResponse>
}

export interface HttpRequest {
  readonly url: string
  /** Until the end of the response. */
  readonly timeoutMs: Millis
  readonly responseBytesMax: number
  readonly tls: TlsSettings | undefined
  readonly headers?: Readonly<Record<string, string>>
  readonly signal?: AbortSignal
  /** A proxy's URL, `environment` or `none`. Only the ports of a node use it, and only for HTTPS. */
  readonly proxy?: string | undefined
  /** Default: GET. */
  readonly method?: string
  readonly body?: string
  /** Replaces `method` and `body`. `form` is URL-encoded. */
  readonly post?: { readonly authorization: string; readonly form: string }
}

export interface HttpResponse {
  readonly status: number
  readonly body: string
  /** From a Retry-After header in seconds. */
  readonly retryAfterMs?: Millis
}

export interface Listener {
  readonly host: string
  readonly port: number
  /** Stops accepting connections. */
  close(): Promise<void>
}

export interface ConnectionEvents {
  /** The bytes are valid until this returns. Their memory is then reused for the next read, on any connection. */
  readonly onData: (bytes: BorrowedBytes) => void
  /** Offers a buffer for the next read, valid until the next `onData`; null for no preference. A connection need not call it. */
  nextReadBuffer?(): Buffer | null
  /**
   * Called before the first `onData` of an accepted TLS connection. `peerSubject` is the RFC 2253 name of the verified client certificate,
   * or null if the client has none.
   */
  onHandshake?(peerSubject: string | null): void
  /** Called before `onClose` of an accepted TLS connection, unless the peer left without sending anything. */
  onHandshakeFailed?(cause: string): void
  /** Called after `write` has returned false, once the pending bytes have been sent. */
  onDrain(): void
  /** Called exactly once, as the last event. `code` is null for a graceful close. */
  onClose(code: string | null): void
}

export interface Connection {
  readonly remoteHost: string
  readonly remotePort: number
  readonly localPort: number
  /** Only then may `write` get file ranges. */
  readonly sendsFileRanges?: boolean
  /** Must be called once, in the event-loop iteration in which the connection was created. */
  start(events: ConnectionEvents): void
  /**
   * Sends the buffers without copying, so they must not change until they are sent. It takes ownership of buffers from `Disk.bufferToSend`.
   * Returns false if the caller must stop writing until `onDrain`.
   */
  write(pieces: readonly Piece[]): boolean
  /** Bytes passed to `write` that the kernel has not accepted yet. */
  pendingBytes(): number
  /** A TLS connection still delivers the records that it has already read from the socket. */
  pause(): void
  resume(): void
  /** Sends the pending bytes, then closes. */
  end(): void
  /** Closes immediately. */
  destroy(): void
}

export type LogLevel = 'debug' | 'info' | 'warn' | 'error'

/** A log line has a message for people and fields for programs. `event` is a stable id from log-events.ts. */
export interface Log {
  /** The levels that filter this log, if they can be changed at run time. */
  readonly levels?: LogLevels
  write(level: LogLevel, event: LogEvent, message: string, fields?: Readonly<Record<string, string | number | boolean | null>>): void
}
