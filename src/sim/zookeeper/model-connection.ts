import { type BorrowedBytes, copyBytes } from '../../base/borrowed.ts'
import type { Connection } from '../../base/ports.ts'
import { FrameAssembler } from '../../protocol/frame-assembler.ts'
import { type Response, writeResponse, writeEvent } from '../../metadata/zookeeper/client/wire/responses.ts'
import { numberOf } from '../../metadata/zookeeper/client/wire/errors.ts'
import {
  type ConnectRequest,
  passwordBytes,
  readConnectRequest,
  writeConnectResponse,
} from '../../metadata/zookeeper/client/wire/handshake.ts'
import { readRequest, type Request, xids } from '../../metadata/zookeeper/client/wire/requests.ts'
import type { ZooKeeperErrorCode } from '../../metadata/zookeeper/client/zookeeper.ts'
import { digestIdentity, type Identity, may } from './acls.ts'
import type { ServerSettings } from './server-settings.ts'
import type { Origin, Transaction } from './transaction.ts'
import type { WatchNotification, Tree } from './tree.ts'
import { ConnectionWatches } from './watches.ts'

/** The server, as its client connections see it. */
export interface ServerSide {
  readonly settings: ServerSettings
  readonly tree: Tree
  readonly lastZxid: bigint
  /** Forwards a write to the leader, which orders it. */
  propose(origin: Origin, session: bigint, identities: readonly Identity[], request: Request): void
  createSession(origin: Origin, timeoutMs: number): void
  /** Asks the leader to move the session to this server. `done` receives its timeout, or 0 if the session does not exist. */
  revalidate(session: bigint, password: Buffer, done: (timeoutMs: number) => void): void
  /** Calls `done` once this server has applied everything that the leader had committed when it received the sync. */
  sync(done: () => void): void
  touchSession(session: bigint): void
  passwordOf(session: bigint): Buffer
  grant(timeoutMs: number): number
  /** Closes this session's previous connections to this server (ZooKeeperServer.processConnectRequest). */
  displace(session: bigint): void
  forget(connection: ModelConnection): void
}

interface Pending {
  readonly xid: number
  readonly request: Request
  done: { readonly error: number; readonly response: Response | null } | null
}

/** Above any `jute.maxbuffer`, which is checked for each frame. */
const frameBytesMax = 64 * 1024 * 1024

/** A client's connection to a model server. Responses are sent in request order, and a read waits for all earlier requests. */
export class ModelConnection implements Origin {
  readonly server: ServerSide
  private readonly connection: Connection
  private readonly assembler = new FrameAssembler(frameBytesMax)
  private readonly watches = new ConnectionWatches()
  private identities: readonly Identity[] = []
  private state: 'new' | 'handshake' | 'open' | 'closed' = 'new'
  session = 0n
  private timeoutMs = 0
  private pending: Pending[] = []

  constructor(server: ServerSide, connection: Connection) {
    this.server = server
    this.connection = connection
    connection.start({ onData: (bytes) => this.onData(bytes), onDrain: () => {}, onClose: () => this.onClose() })
  }

  /** Closes the connection from the server's side. */
  drop(): void {
    this.connection.destroy()
    this.onClose()
  }

  onApplied(transaction: Transaction): void {
    if (this.state === 'handshake' && transaction.kind === 'createSession') return this.open(transaction.session)
    const waiting = this.pending.find((it) => it.done === null && isOrdered(it.request))
    if (this.state !== 'open' || waiting === undefined) return
    waiting.done = { error: transaction.error, response: transaction.response }
    this.response()
  }

  /** Sends the remaining responses, then closes the connection. */
  onSessionClosed(): void {
    this.response()
    if (this.state === 'closed') return
    this.connection.end()
    this.onClose()
  }

  notify({ event, acl }: WatchNotification): void {
    if (this.state === 'open' && this.watches.take(event) && may(this.identities, 'read', acl)) this.connection.write([writeEvent(event)])
  }

  private onClose(): void {
    this.state = 'closed'
    this.pending = []
    this.server.forget(this)
  }

  private onData(bytes: BorrowedBytes): void {
    if (this.state === 'closed') return
    this.assembler.push(bytes)
    for (let frame = this.assembler.next(); frame !== null && this.isOpen(); frame = this.assembler.next()) {
      if (frame.length > this.server.settings.requestBytesMax) this.drop()
      else if (this.state === 'new') this.onHandshake(readConnectRequest(copyBytes(frame)))
      else this.onRequest(readRequest(copyBytes(frame)))
    }
    this.assembler.copyUnread()
  }

  private isOpen(): boolean {
    return this.state !== 'closed'
  }

  private onHandshake(request: ConnectRequest): void {
    if (request.lastZxidSeen > this.server.lastZxid) return this.drop()
    if (this.server.settings.isReadOnly) return this.onReadOnlyHandshake(request)
    this.state = 'handshake'
    this.timeoutMs = this.server.grant(request.timeoutMs)
    if (request.sessionId === 0n) return this.server.createSession(this, this.timeoutMs)
    this.server.displace(request.sessionId)
    this.server.revalidate(request.sessionId, request.password, (timeoutMs) => {
      this.timeoutMs = timeoutMs
      if (timeoutMs > 0) this.open(request.sessionId)
      else this.refuse()
    })
  }

  /** The session is local to this server, and the model serves no requests on it. */
  private onReadOnlyHandshake({ readOnly, timeoutMs }: ConnectRequest): void {
    if (readOnly)
      this.connection.write([writeConnectResponse({ timeoutMs, sessionId: 1n, password: Buffer.alloc(passwordBytes), readOnly })])
    this.connection.end()
    this.onClose()
  }

  private open(session: bigint): void {
    if (this.state !== 'handshake') return
    this.state = 'open'
    this.session = session
    const password = this.server.passwordOf(session)
    this.connection.write([writeConnectResponse({ timeoutMs: this.timeoutMs, sessionId: session, password, readOnly: false })])
    this.server.touchSession(session)
  }

  private refuse(): void {
    if (this.state !== 'handshake') return
    const nothing = { timeoutMs: 0, sessionId: 0n, password: Buffer.alloc(passwordBytes), readOnly: false }
    this.connection.write([writeConnectResponse(nothing)])
    this.connection.end()
    this.onClose()
  }

  private onRequest({ xid, request }: { readonly xid: number; readonly request: Request }): void {
    this.server.touchSession(this.session)
    if (request.op === 'auth') return this.authenticate(request.scheme, request.auth)
    const { requiresSasl, persistentWatches } = this.server.settings
    if (requiresSasl) return this.failAndClose(xid, 'authRequired')
    if (persistentWatches === 'version3.5' && isPersistentWatch(request)) return this.failAndClose(xid, 'unimplemented')
    const pending: Pending = { xid, request, done: this.rejection(request) }
    this.pending.push(pending)
    if (pending.done !== null) this.response()
    else if (isOrdered(request)) this.server.propose(this, this.session, this.identities, request)
    else if (request.op === 'sync') this.server.sync(() => this.onSynced(pending, request.path))
    else this.response()
  }

  private rejection(request: Request): Pending['done'] {
    const { persistentWatches, throttles } = this.server.settings
    if (persistentWatches === 'watchManagerOptimized' && isPersistentWatch(request)) return refused('marshallingError')
    return request.op !== 'ping' && request.op !== 'closeSession' && throttles(request) ? refused('throttled') : null
  }

  /** The error overtakes the responses to earlier requests. */
  private failAndClose(xid: number, code: ZooKeeperErrorCode): void {
    this.connection.write([writeResponse({ xid, zxid: 0n, error: numberOf(code) }, null)])
    this.connection.end()
    this.onClose()
  }

  private onSynced(pending: Pending, path: string): void {
    pending.done = { error: 0, response: { op: 'sync', path } }
    this.response()
  }

  private authenticate(scheme: string, auth: Buffer): void {
    const identity = scheme === 'digest' ? digestIdentity(auth) : null
    const error = identity === null ? numberOf('authFailed') : 0
    this.connection.write([writeResponse({ xid: xids.auth, zxid: 0n, error }, null)])
    if (identity === null) return this.drop()
    this.identities = [...this.identities, identity]
  }

  /** Sends all responses that are ready. */
  private response(): void {
    for (let next = this.pending[0]; next !== undefined && this.state === 'open'; next = this.pending[0]) {
      if (next.done === null && (isOrdered(next.request) || next.request.op === 'sync')) return
      this.pending.shift()
      const { error, response } = next.done ?? this.read(next.request)
      this.connection.write([writeResponse({ xid: next.xid, zxid: this.server.lastZxid, error }, response)])
    }
  }

  private read(request: Request): { readonly error: number; readonly response: Response | null } {
    switch (request.op) {
      case 'get':
      case 'exists':
      case 'children':
        return this.readNode(request)
      case 'addWatch':
        this.watches.add(request.path, request.recursive)
        return { error: 0, response: { op: 'addWatch' } }
      case 'setWatches':
        for (const event of this.watches.set(request.watches, this.server.tree)) this.connection.write([writeEvent(event)])
        return { error: 0, response: { op: 'setWatches' } }
      case 'ping':
        return { error: 0, response: { op: 'ping' } }
      default:
        return refused('unimplemented')
    }
  }

  private readNode({ op, path, watch }: Request & { op: 'get' | 'exists' | 'children' }): ReturnType<ModelConnection['read']> {
    const { tree } = this.server
    const node = tree.get(path)
    if (op === 'exists' && watch) this.watches.watchData(path)
    if (node === undefined) return refused('noNode')
    if (op !== 'exists' && !may(this.identities, 'read', node.acl)) return refused('noAuth')
    if (op === 'get' && watch) this.watches.watchData(path)
    if (op === 'children' && watch) this.watches.watchChildren(path)
    const stat = tree.statOf(path)
    if (op === 'get') return { error: 0, response: { op, data: node.data, stat } }
    return { error: 0, response: op === 'exists' ? { op, stat } : { op, children: tree.childrenOf(path), stat } }
  }
}

function refused(code: ZooKeeperErrorCode): { readonly error: number; readonly response: null } {
  return { error: numberOf(code), response: null }
}

function isPersistentWatch({ op }: Request): boolean {
  return op === 'addWatch' || op === 'setWatches'
}

/** Whether the request becomes a transaction, which the leader orders. */
function isOrdered({ op }: Request): boolean {
  return op === 'create' || op === 'set' || op === 'delete' || op === 'check' || op === 'multi' || op === 'closeSession'
}
