import { createHash } from 'node:crypto'
import { setMaxListeners } from 'node:events'
import { readFileSync } from 'node:fs'
import type { Socket } from 'node:net'
import { stringify } from 'node:querystring'
import { setTimeout as sleep } from 'node:timers/promises'
import type * as Aws4 from 'aws4'
import { backoffMs } from '../../base/backoff.ts'
import { lazyPackage } from '../../base/lazy-package.ts'
import { limiterPerKind } from '../../base/log-rate-limiter.ts'
import {
  type ObjectStoreSettings,
  StoreError,
  type StoreErrorDetail,
  type StoreProblem,
  type StreamedBody,
  uploadMaxMs,
} from '../../base/object-store.ts'
import { type Clock, type ConnectionBudget, type Log, NetworkError } from '../../base/ports.ts'
import type { RefreshedValue } from '../../base/refreshed-value.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import type { Environment } from '../../config/environment.ts'
import { sizeOf, slicesOf } from './body.ts'
import { ConnectionPool } from './connection-pool.ts'
import { type Credentials, credentialsOf } from './credentials.ts'
import type { Reply } from './http-exchange.ts'
import { proxyFor, unusedProxyHint } from './proxy.ts'
import { type S3Address, s3AddressOf } from './s3-address.ts'
import { type Failure, failureOf, networkFailureOf, type S3Action } from './s3-errors.ts'
import { ServerClock } from './server-clock.ts'

const aws4 = lazyPackage<typeof Aws4>('aws4')

const attemptsMax = 3
const backoff = { firstMs: 200, maxMs: 2_000 }
/** The time limit of a request other than a streamed upload, in stall timeouts. */
const stallTimeoutsPerRequest = 8
/** A server or a buffering proxy may store a body only after its last byte. This wait doubles with each attempt. */
const confirmation = { stallTimeouts: 4, msPerMebibyte: 250 }
const documentBytesMax = 8 * 1024 ** 2
/** Each kind of request has its own connections, so reads never wait behind uploads. */
const connectionsMax = { reads: 64, uploads: 16, others: 16 }
/** Closes an idle connection before the server is likely to. */
const idleMsMax = 4_000
const warningIntervalMs: Millis = 60_000

export interface S3Deps {
  readonly environment: Environment
  readonly clock: Clock
  readonly budget?: ConnectionBudget | undefined
  /** Receives the problems that have not yet failed a request. */
  readonly log?: Log | undefined
}

export interface S3Request {
  readonly action: S3Action
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE'
  /** Absent for a request to the bucket. */
  readonly key?: string
  readonly query?: Readonly<Record<string, string>>
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: Buffer | StreamedBody
  readonly responseBytesMax?: number
  readonly into?: Buffer | undefined
  readonly signal?: AbortSignal | undefined
  /** The start of the time limit, if it is shared with earlier requests. */
  readonly startedAt?: Millis
  /** The request may take as long as a streamed upload, while it makes progress. */
  readonly mayBeSlow?: boolean
  /** An error status that the caller handles. */
  readonly acceptedStatuses?: readonly number[]
}

/** Signs, sends and retries the requests to one bucket. */
export class S3Client {
  readonly serverClock: ServerClock
  private readonly environment: Environment
  private readonly settings: Required<ObjectStoreSettings>
  private readonly clock: Clock
  private readonly budget: ConnectionBudget | undefined
  private readonly log: Log | undefined
  private readonly warnings = limiterPerKind(warningIntervalMs)
  private readonly countedSockets = new WeakSet<Socket>()
  private readonly credentials: RefreshedValue<Credentials>
  private readonly pools = new Map<keyof typeof connectionsMax, ConnectionPool>()
  private readonly closing = new AbortController()
  private resolvedAddress: S3Address | undefined
  private authorities: string | undefined

  constructor(settings: Required<ObjectStoreSettings>, deps: S3Deps) {
    const { signal } = this.closing
    this.settings = settings
    this.clock = deps.clock
    this.budget = deps.budget
    this.log = deps.log
    this.environment = deps.environment
    this.serverClock = new ServerClock(deps.clock)
    const { credentials, proxy } = settings.s3
    const bucketRegion = (): string => this.address.region
    this.credentials = credentialsOf(credentials, { ...deps, serverClock: this.serverClock, bucketRegion, proxy, signal })
    setMaxListeners(Infinity, signal)
  }

  /** Throws StoreError. An invalid endpoint variable fails the requests, and not the broker's start. */
  get address(): S3Address {
    return (this.resolvedAddress ??= s3AddressOf(this.settings.url, this.settings.s3, this.environment))
  }

  /** Rejects with StoreError, or with the error of the request's body. */
  async send(request: S3Request): Promise<Reply> {
    const limitMs =
      kindOf(request) === 'uploads' || request.mayBeSlow === true ? uploadMaxMs : stallTimeoutsPerRequest * this.settings.stallTimeoutMs
    const deadline = (request.startedAt ?? this.clock.mono()) + limitMs
    let hasRefreshed = false
    for (let attempt = 1; !this.isClosed; attempt += 1) {
      const outcome = await this.attempt(request, attempt, deadline)
      if ('status' in outcome) return outcome
      if (request.signal?.aborted === true) throw this.errorOf(request, 'unavailable', 'the request was cancelled')
      const delayMs = backoffMs(backoff, attempt - 1) * Math.random()
      if (!outcome.isRetriable || attempt === attemptsMax || this.clock.mono() + delayMs >= deadline)
        throw this.errorOf(request, outcome.problem, this.reasonOf(outcome), outcome.detail)
      if (outcome.isTimeout === true) this.warn('timeout', `${this.errorOf(request, outcome.problem, outcome.reason).message} Retrying.`)
      if (outcome.needsNewCredentials === true && !hasRefreshed) {
        hasRefreshed = true
        await this.credentials.refresh()
      }
      await sleep(delayMs)
    }
    throw this.errorOf(request, 'unavailable', 'the store is closed')
  }

  get isClosed(): boolean {
    return this.closing.signal.aborted
  }

  errorOf({ action, key = '' }: S3Request, problem: StoreProblem, reason: string, detail?: StoreErrorDetail): StoreError {
    return new StoreError(problem, `${action} on s3://${this.address.bucket}/${this.address.prefix}${key} failed: ${reason}.`, detail)
  }

  close(): void {
    this.closing.abort()
    for (const pool of this.pools.values()) pool.close()
  }

  private async attempt(request: S3Request, attempt: number, deadline: Millis): Promise<Reply | Failure> {
    const { method, body, responseBytesMax = documentBytesMax } = request
    const url = this.urlOf(request)
    const credentials = await this.credentials.get()
    const { lastError } = this.credentials
    if (lastError instanceof StoreError) this.warn('credentials', `${lastError.message} Using the last credentials until S3 refuses them.`)
    const signedAt = this.serverClock.now()
    const { path, headers } = this.sign(request, url, credentials, signedAt)
    try {
      const reply = await this.poolOf(request, url).exchange({
        url,
        options: { method, path, headers, ca: this.readAuthorities(request) },
        signals: [this.closing.signal, request.signal],
        into: request.into,
        body: body === undefined ? undefined : slicesOf(body),
        responseBytesMax,
        stallTimeoutMs: this.settings.stallTimeoutMs,
        confirmationTimeoutMs: this.confirmationTimeoutMs(request, attempt),
        timeoutMs: Math.max(1, deadline - this.clock.mono()),
        onSocket: (socket) => this.count(socket),
      })
      return reply.status < 300 ? reply : this.onRefusal(request, reply, signedAt)
    } catch (error) {
      if (!(error instanceof NetworkError)) throw error
      // The file may have been replaced along with the server's certificate.
      this.authorities = undefined
      const failure = networkFailureOf(error, this.address)
      return { ...failure, reason: failure.reason + unusedProxyHint(url, this.settings.s3.proxy, this.environment) }
    }
  }

  private onRefusal({ action, acceptedStatuses = [] }: S3Request, reply: Reply, signedAt: Timestamp): Reply | Failure {
    const failure = failureOf(reply, action, this.address)
    if (this.serverClock.maybeCorrect(reply, signedAt)) {
      const problem = this.serverClock.problem()
      if (problem !== null) this.warn('clock', problem)
      return { ...failure, isRetriable: true }
    }
    // AWS refuses an expired token with status 400, which other servers use for an unsupported request.
    return acceptedStatuses.includes(reply.status) && failure.needsNewCredentials !== true ? reply : failure
  }

  private warn(kind: 'clock' | 'credentials' | 'timeout', message: string): void {
    if (!this.isClosed && this.warnings(kind).admit(this.clock.mono())) this.log?.write('warn', 'remote-store-degraded', message)
  }

  private confirmationTimeoutMs({ method, body }: S3Request, attempt: number): Millis | undefined {
    if (method === 'GET') return undefined
    const mebibytes = body === undefined ? 0 : Math.floor(sizeOf(body) / 1024 ** 2)
    return (confirmation.stallTimeouts * this.settings.stallTimeoutMs + confirmation.msPerMebibyte * mebibytes) * 2 ** (attempt - 1)
  }

  private reasonOf({ reason, needsNewCredentials = false }: Failure): string {
    const { lastError } = this.credentials
    return needsNewCredentials && lastError instanceof StoreError ? `${reason}. ${lastError.message.replace(/\.$/, '')}` : reason
  }

  private count(socket: Socket): void {
    if (socket.destroyed || this.countedSockets.has(socket)) return
    this.countedSockets.add(socket)
    this.budget?.add('node', 1)
    socket.once('close', () => this.budget?.add('node', -1))
  }

  private urlOf(request: S3Request): URL {
    const { key, query } = request
    const { bucketUrl, prefix } = this.address
    if (!URL.canParse(bucketUrl)) throw this.errorOf(request, 'no-bucket', `${bucketUrl} is not a URL. Check the region and the path style`)
    const names = key === undefined ? [] : (prefix + key).split('/')
    if (names.includes('..')) throw this.errorOf(request, 'access-denied', 'the key is outside the prefix')
    return new URL(`${[bucketUrl, ...names.map(encodeURIComponent)].join('/')}?${stringify(query)}`)
  }

  private sign({ method, body, headers: own }: S3Request, url: URL, credentials: Credentials, at: Timestamp): Aws4.Request {
    const isInMemory = body === undefined || Buffer.isBuffer(body)
    const headers = {
      ...own,
      ...(body === undefined ? {} : { 'content-length': sizeOf(body) }),
      'user-agent': 'odradek',
      'x-amz-content-sha256': isInMemory
        ? createHash('sha256')
            .update(body ?? '')
            .digest('hex')
        : 'UNSIGNED-PAYLOAD',
      'x-amz-date': new Date(at).toISOString().replace(/[:-]|\.\d+/g, ''),
    }
    const path = url.pathname + url.search
    return aws4().sign({ service: 's3', region: this.address.region, host: url.host, method, path, headers }, credentials)
  }

  private poolOf(request: S3Request, url: URL): ConnectionPool {
    const kind = kindOf(request)
    const pool =
      this.pools.get(kind) ??
      new ConnectionPool(url, proxyFor(url, this.settings.s3.proxy, this.environment), {
        agentOptions: { keepAlive: true, maxSockets: connectionsMax[kind], timeout: idleMsMax },
        tunnelTimeoutMs: this.settings.stallTimeoutMs,
        signal: this.closing.signal,
      })
    this.pools.set(kind, pool)
    return pool
  }

  private readAuthorities(request: S3Request): string | undefined {
    const { caLocation } = this.settings.s3
    try {
      return caLocation === null ? undefined : (this.authorities ??= readFileSync(caLocation, 'utf8'))
    } catch (error) {
      throw this.errorOf(request, 'unavailable', `cannot read the certificate authorities: ${String(error)}`)
    }
  }
}

function kindOf({ action, body }: S3Request): keyof typeof connectionsMax {
  if (action === 'GetObject') return 'reads'
  return body === undefined || Buffer.isBuffer(body) ? 'others' : 'uploads'
}
