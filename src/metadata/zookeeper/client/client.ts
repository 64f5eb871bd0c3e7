import type { Millis } from '../../../base/units.ts'
import { explain } from './advice.ts'
import { parseConnectString, pathProblem, ZooKeeperSettingError } from './connect-string.ts'
import type { ZooKeeperOptions, ZooKeeperPorts } from './options.ts'
import { Session } from './session.ts'
import { type Response, expectOp } from './wire/responses.ts'
import { errorCodeOf } from './wire/errors.ts'
import type { MultiResult, Operation } from './wire/operations.ts'
import { type Acl, creatorAll, worldAll, worldRead } from './wire/records.ts'
import type { Request } from './wire/requests.ts'
import {
  type CreateMode,
  type ZNode,
  type ZNodeStat,
  type ZooKeeper,
  ZooKeeperError,
  type ZooKeeperErrorCode,
  type ZooKeeperListener,
  type ZooKeeperOperation,
  type ZooKeeperResult,
} from './zookeeper.ts'

export { ZooKeeperSettingError } from './connect-string.ts'
export type { ZooKeeperOptions, ZooKeeperPorts } from './options.ts'

/**
 * A client for ZooKeeper 3.5 or later. It translates the `ZooKeeper` interface into wire requests under the chroot.
 *
 * `expiresAt` counts the session timeout from the last acknowledged request or ping, as the responding server does. But only the ensemble's
 * leader expires sessions. It learns of that request up to half a tick later, or never if the server dies first, and a server that is
 * partitioned from its leader keeps acknowledging pings for `syncLimit` ticks. A session can therefore expire earlier, by up to those ticks
 * plus a third of the timeout. Treat `expiresAt` as the latest time to stop, and fence writes by epoch and version.
 */
export class ZooKeeperClient implements ZooKeeper {
  readonly chrootBytes: number
  private readonly options: ZooKeeperOptions
  private readonly chroot: string
  private readonly session: Session
  private listener: ZooKeeperListener | null = null

  /** @throws ZooKeeperSettingError if the options are invalid */
  constructor(ports: ZooKeeperPorts, options: ZooKeeperOptions) {
    checkOptions(options)
    const { servers, chroot } = parseConnectString(options.connect)
    this.options = options
    this.chroot = chroot
    this.chrootBytes = Buffer.byteLength(chroot)
    this.session = new Session(ports, options, servers, {
      onSession: (state) => this.listener?.onSession(state),
      onWatch: ({ type, path }) => this.onWatch(type, path),
      prepare: (ready, fail) => this.prepare(ready, fail),
    })
  }

  start(listener: ZooKeeperListener): void {
    this.listener ??= listener
    this.session.start()
  }

  close(): Promise<void> {
    return this.session.close()
  }

  get sessionId(): bigint {
    return this.session.sessionId
  }

  get sessionTimeoutMs(): Millis {
    return this.session.timeoutMs
  }

  get requestedTimeoutMs(): Millis {
    return this.options.sessionTimeoutMs
  }

  get connectProblem(): string | null {
    return this.session.problem
  }

  get saslProblem(): string | undefined {
    return this.session.sasl?.problem
  }

  get expiresAt(): Millis {
    return this.session.expiresAt
  }

  /**
   * Rejects with the code of the first failed operation, and its index in `at`; no operation was executed in that case. The result of a
   * create has no stat, because servers (3.8) do not return it in a multi.
   */
  multi(operations: readonly ZooKeeperOperation[]): Promise<readonly ZooKeeperResult[]> {
    for (const [at, it] of operations.entries()) {
      if (pathProblem(pathToValidate(it)) !== null) return Promise.reject(new ZooKeeperError('badArguments', it.path, at))
    }
    const request: Request = { op: 'multi', operations: operations.map((it) => this.operationOf(it)) }
    return this.send('', request, (response) => this.resultsOf(operations, expectOp(response, 'multi').results))
  }

  create(path: string, data: Buffer, mode: CreateMode): Promise<string> {
    const operation: ZooKeeperOperation = { op: 'create', path, data, mode }
    if (pathProblem(pathToValidate(operation)) !== null) return Promise.reject(new ZooKeeperError('badArguments', path))
    return this.send(path, this.operationOf(operation), (response) => this.stripChroot(expectOp(response, 'create').path))
  }

  set(path: string, data: Buffer, version: number): Promise<ZNodeStat> {
    return this.sendAt(path, { op: 'set', path: this.withChroot(path), data, version }, (response) => expectOp(response, 'set').stat)
  }

  delete(path: string, version: number): Promise<void> {
    return this.sendAt(path, { op: 'delete', path: this.withChroot(path), version }, () => undefined)
  }

  /** The caller owns the returned bytes. They retain only their own response frame. */
  get(path: string): Promise<ZNode> {
    return this.sendAt(path, { op: 'get', path: this.withChroot(path), watch: false }, (response) => {
      const { data, stat } = expectOp(response, 'get')
      return { data, stat }
    })
  }

  exists(path: string): Promise<ZNodeStat | null> {
    const request: Request = { op: 'exists', path: this.withChroot(path), watch: false }
    const read = (response: Response): ZNodeStat | null => expectOp(response, 'exists').stat
    return this.sendAt(path, request, read, (code) => (code === 'noNode' ? null : undefined))
  }

  children(path: string): Promise<readonly string[]> {
    return this.sendAt(
      path,
      { op: 'children', path: this.withChroot(path), watch: false },
      (response) => expectOp(response, 'children').children,
    )
  }

  sync(path: string): Promise<void> {
    return this.sendAt(path, { op: 'sync', path: this.withChroot(path) }, () => undefined)
  }

  watch(path: string, { isRestored = true } = {}): Promise<void> {
    return this.sendAt(path, { op: 'addWatch', path: this.withChroot(path), recursive: true, isRestored }, () => undefined)
  }

  async watchOnce(path: string): Promise<void> {
    // `exists` also watches a missing znode
    const arm = (op: 'exists' | 'children'): Promise<null> =>
      this.sendAt(
        path,
        { op, path: this.withChroot(path), watch: true },
        () => null,
        (code) => (code === 'noNode' ? null : undefined),
      )
    await Promise.all([arm('exists'), arm('children')])
  }

  private sendAt<T>(
    path: string,
    request: Request,
    read: (response: Response) => T,
    recover?: (code: ZooKeeperErrorCode) => T | undefined,
  ): Promise<T> {
    if (pathProblem(path) !== null) return Promise.reject(new ZooKeeperError('badArguments', path))
    return this.send(path, request, read, recover)
  }

  /** `recover` turns an error code into a result. An exception from `read` rejects the promise. */
  private send<T>(
    path: string,
    request: Request,
    read: (response: Response) => T,
    recover: (code: ZooKeeperErrorCode) => T | undefined = () => undefined,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      const onResponse = (response: Response): void => {
        try {
          resolve(read(response))
        } catch (error) {
          reject(error instanceof Error ? error : new ZooKeeperError('systemError', path))
        }
      }
      const onError = (code: ZooKeeperErrorCode): void => {
        const response = recover(code)
        if (response === undefined) reject(new ZooKeeperError(code, path))
        else resolve(response)
      }
      this.session.send(request, { onResponse, onError })
    })
  }

  private operationOf(operation: ZooKeeperOperation): Operation {
    const path = this.withChroot(operation.path)
    if (operation.op !== 'create') return { ...operation, path }
    // A sequential znode created at `/` must be a child of the chroot, not its sibling.
    const isSequential = operation.mode.endsWith('Sequential')
    return { ...operation, path: isSequential ? this.chroot + operation.path : path, acl: this.aclOf(operation.path), withStat: true }
  }

  private aclOf(path: string): readonly Acl[] {
    if (this.options.digest === undefined && this.options.sasl?.isRequired !== true) return [worldAll]
    return this.options.isSensitive?.(path) === true ? [creatorAll] : [creatorAll, worldRead]
  }

  private resultsOf(operations: readonly ZooKeeperOperation[], results: readonly MultiResult[]): readonly ZooKeeperResult[] {
    const at = results.findIndex((it) => it.op === 'error' && it.error !== 0)
    const refused = results[at]
    if (refused?.op === 'error') throw new ZooKeeperError(errorCodeOf(refused.error), operations[at]?.path ?? '', at)
    if (results.length !== operations.length) throw new ZooKeeperError('marshallingError', '')
    return results.map((it) => this.resultOf(it))
  }

  private resultOf(result: MultiResult): ZooKeeperResult {
    if (result.op === 'error') throw new ZooKeeperError('systemError', '')
    return result.op === 'create' ? { ...result, path: this.stripChroot(result.path) } : result
  }

  private withChroot(path: string): string {
    return this.chroot === '' ? path : path === '/' ? this.chroot : this.chroot + path
  }

  private stripChroot(path: string): string {
    return path.slice(this.chroot.length) || '/'
  }

  private onWatch(type: 'created' | 'deleted' | 'changed' | 'childrenChanged', path: string): void {
    this.listener?.onWatch({ type, path: this.stripChroot(path) })
  }

  /** Creates the chroot if it is missing. */
  private prepare(ready: () => void, fail: (problem: string) => void): void {
    if (this.chroot === '') return ready()
    const failWith = (code: ZooKeeperErrorCode, path: string): void => {
      // The session handles these itself
      if (code === 'connectionLoss' || code === 'authFailed' || code === 'authRequired') return
      fail(`Cannot create the chroot of zookeeper.connect: ${explain(new ZooKeeperError(code, path))}`)
    }
    const onError = (code: ZooKeeperErrorCode): void => {
      if (code === 'noNode') this.createChroot(ready, failWith)
      // The chroot exists and is not readable, which does not restrict the znodes below it
      else if (code === 'noAuth') ready()
      else failWith(code, this.chroot)
    }
    this.session.sendFirst({ op: 'exists', path: this.chroot, watch: false }, { onResponse: ready, onError })
  }

  /** Only the last create decides: an ancestor that already exists can be rejected with `noAuth` as well as `nodeExists`. */
  private createChroot(ready: () => void, fail: (code: ZooKeeperErrorCode, path: string) => void): void {
    const parts = this.chroot.slice(1).split('/')
    let cause: readonly [code: ZooKeeperErrorCode, path: string] | null = null
    parts.forEach((_, at) => {
      const path = `/${parts.slice(0, at + 1).join('/')}`
      const isLast = at === parts.length - 1
      const onResponse = (): void => (isLast ? ready() : undefined)
      const onError = (code: ZooKeeperErrorCode): void => {
        if (code === 'nodeExists') return onResponse()
        // `noNode` only follows from the failure of an ancestor
        if (code !== 'noNode' || cause === null) cause = [code, path]
        if (isLast) fail(...cause)
      }
      const acl = this.aclOf('/')
      const request: Request = { op: 'create', path, data: Buffer.alloc(0), acl, mode: 'persistent', withStat: true }
      this.session.sendFirst(request, { onResponse, onError })
    })
  }
}

function checkOptions(options: ZooKeeperOptions): void {
  if (!(options.sessionTimeoutMs > 0)) throw new ZooKeeperSettingError('the session timeout must be more than 0 ms')
  if (options.digest !== undefined && !/^[^:]+:/.test(options.digest)) throw new ZooKeeperSettingError("the digest must be 'user:password'")
}

/** The path to validate. A sequential znode's path may end with a slash, because the server appends a number. */
function pathToValidate(operation: ZooKeeperOperation): string {
  return operation.op === 'create' && operation.mode.endsWith('Sequential') ? `${operation.path}1` : operation.path
}
