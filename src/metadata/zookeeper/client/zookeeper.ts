import type { Timestamp } from '../../../base/units.ts'

/**
 * The ZooKeeper operations that Odradek uses. `client.ts` implements them, and `sim/zookeeper` has a model ensemble for the same wire
 * protocol.
 *
 * Contract:
 * 1. A session's requests are executed in submission order, and their promises settle in that order.
 * 2. A request rejects with ZooKeeperError. After `connectionLoss` its outcome is unknown; after any other code it was not executed.
 * 3. While the session is not connected, requests wait until it connects, is closed or expires (`sessionExpired`).
 * 4. A watch event is delivered before the response to any read of the same session that shows the change.
 * 5. An expired session is never reused. Start a new client to get a new session.
 */
export interface ZooKeeper {
  /** Starts connecting. The result is reported to `onSession`. */
  start(listener: ZooKeeperListener): void
  /** Closes the client. If it is connected, this ends the session and deletes its ephemeral znodes immediately. Idempotent. */
  close(): Promise<void>

  readonly sessionId: bigint
  /** The timeout that the ensemble granted, ms; 0 before the first connection. */
  readonly sessionTimeoutMs: number
  /** The timeout that the client asked for, ms. */
  readonly requestedTimeoutMs: number
  /** Bytes that the chroot adds to every path in a request. */
  readonly chrootBytes: number
  /** Why the client is not connected, as one or two sentences with the remedy. Null if it is connected or knows no specific cause. */
  readonly connectProblem: string | null
  /** Why the last SASL login failed, with the remedy. A client that is connected all the same has no SASL identity. */
  readonly saslProblem?: string | undefined
  /**
   * The monotonic time, in ms, from which the session may have expired: the send time of the last acknowledged request plus the timeout.
   */
  readonly expiresAt: number

  multi(operations: readonly ZooKeeperOperation[]): Promise<readonly ZooKeeperResult[]>
  create(path: string, data: Buffer, mode: CreateMode): Promise<string>
  set(path: string, data: Buffer, version: number): Promise<ZNodeStat>
  delete(path: string, version: number): Promise<void>
  /** Rejects with `noNode` if the znode does not exist. */
  get(path: string): Promise<ZNode>
  exists(path: string): Promise<ZNodeStat | null>
  children(path: string): Promise<readonly string[]>
  /**
   * Resolves once this session's server has applied everything that its leader had applied when it received the request. It needs no
   * quorum, so that leader may have been replaced. A `multi` needs one.
   */
  sync(path: string): Promise<void>
  /**
   * A persistent, recursive watch: all changes at `path` and below reach `onWatch` until the session ends, also across connections. Restoring
   * a watch costs a request entry for each znode that the session has seen below it. Without `isRestored`, it ends with its connection.
   */
  watch(path: string, options?: { readonly isRestored: boolean }): Promise<void>
  /**
   * Standard watches on `path` and its list of children, for servers without persistent watches. Each fires once and ends with the connection, so
   * the caller sets them again after every event and every reconnect.
   */
  watchOnce(path: string): Promise<void>
}

export type SessionState = 'connected' | 'disconnected' | 'expired' | 'authFailed'

export interface ZooKeeperListener {
  onSession(state: SessionState): void
  onWatch(event: { readonly type: 'created' | 'deleted' | 'changed' | 'childrenChanged'; readonly path: string }): void
}

export type CreateMode = 'persistent' | 'ephemeral' | 'persistentSequential' | 'ephemeralSequential'

/** A version of -1 matches any version. */
export type ZooKeeperOperation =
  | { readonly op: 'create'; readonly path: string; readonly data: Buffer; readonly mode: CreateMode }
  | { readonly op: 'set'; readonly path: string; readonly data: Buffer; readonly version: number }
  | { readonly op: 'delete'; readonly path: string; readonly version: number }
  | { readonly op: 'check'; readonly path: string; readonly version: number }

export type ZooKeeperResult =
  | { readonly op: 'create'; readonly path: string; readonly stat: ZNodeStat | null }
  | { readonly op: 'set'; readonly stat: ZNodeStat }
  | { readonly op: 'delete' }
  | { readonly op: 'check' }

export interface ZNode {
  readonly data: Buffer
  readonly stat: ZNodeStat
}

export interface ZNodeStat {
  readonly czxid: bigint
  readonly mzxid: bigint
  /** The zxid of the last change to the list of children. */
  readonly pzxid: bigint
  readonly version: number
  readonly cversion: number
  readonly ephemeralOwner: bigint
  readonly ctime: Timestamp
  readonly mtime: Timestamp
  readonly childCount: number
}

export type ZooKeeperErrorCode =
  | 'connectionLoss'
  | 'sessionExpired'
  | 'sessionMoved'
  | 'authFailed'
  | 'authRequired'
  | 'noAuth'
  | 'noNode'
  | 'nodeExists'
  | 'badVersion'
  | 'notEmpty'
  | 'noChildrenForEphemerals'
  | 'invalidAcl'
  | 'badArguments'
  | 'marshallingError'
  | 'unimplemented'
  | 'operationTimeout'
  | 'requestTimeout'
  | 'notReadOnly'
  | 'quotaExceeded'
  | 'throttled'
  | 'systemError'

/** The server did not execute the request because of its own state, so the same request can succeed later. */
export function isTransient(code: ZooKeeperErrorCode): boolean {
  return transientCodes.includes(code)
}

const transientCodes: readonly ZooKeeperErrorCode[] = ['throttled', 'requestTimeout', 'operationTimeout', 'sessionMoved', 'notReadOnly']

/** How servers reject a persistent watch: 3.5 with `unimplemented`, and WatchManagerOptimized with `marshallingError`. */
export function isWatchUnsupported(code: ZooKeeperErrorCode): boolean {
  return code === 'unimplemented' || code === 'marshallingError'
}

/** For a failed multi, `at` is the index of the first rejected operation. */
export class ZooKeeperError extends Error {
  override readonly name = 'ZooKeeperError'
  readonly code: ZooKeeperErrorCode
  readonly path: string
  readonly at: number
  constructor(code: ZooKeeperErrorCode, path: string, at = -1) {
    super(path === '' ? code : `${code} at ${path}`)
    this.code = code
    this.path = path
    this.at = at
  }
}
