import { setMaxListeners } from 'node:events'
import { readFileSync } from 'node:fs'
import type { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import type * as Sdk from '@aws-sdk/client-s3'
import { backoffMs } from '../../base/backoff.ts'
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
import type { Millis } from '../../base/units.ts'
import type { Environment } from '../../config/environment.ts'
import { profileNameOf, readProfileDefaults } from './aws-profile.ts'
import { createSdkClient, s3Sdk, type Command, sendCommand, type SignedRequest } from './aws-sdk.ts'
import { sizeOf, slicesOf } from './body.ts'
import { ConnectionPool } from './connection-pool.ts'
import { type Credentials, credentialsOf } from './credentials.ts'
import type { Reply } from './http-exchange.ts'
import { proxyFor, unusedProxyHint } from './proxy.ts'
import { type S3Address, s3AddressOf, type S3Location, s3LocationOf } from './s3-address.ts'
import { type Failure, failureOf, networkFailureOf, type S3Action, serviceErrorOf } from './s3-errors.ts'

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
/** Servers accept a signature whose time is 5 to 15 minutes off, so a smaller difference does not explain a refusal. */
const skewMsMin: Millis = 4 * 60_000

export interface S3Deps {
  readonly environment: Environment
  readonly clock: Clock
  readonly budget?: ConnectionBudget | undefined
  /** Receives the problems that have not yet failed a request. */
  readonly log?: Log | undefined
}

export interface S3Request {
  readonly action: S3Action
  /** Absent for a request to the bucket. */
  readonly key?: string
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

/** Creates the SDK's command for one attempt. The command of a streamed upload has no body, because the SDK would read ahead in it. */
export type CommandOf<Output> = (target: { readonly Bucket: string; readonly Key: string }) => Command<Output>

export interface S3Response<Output> extends Reply {
  /** Empty for an accepted error status. */
  readonly output: Partial<Output>
}

interface Session {
  readonly address: S3Address
  readonly sdk: Sdk.S3Client
}

/** Sends the SDK's commands to one bucket, with time limits and retries. */
export class S3Client {
  readonly location: S3Location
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
  private session: Session | undefined
  /** The SDK asks several times for each request, and each `credentials.get` may wait for a slow refresh. */
  private signingKeys: Credentials = { accessKeyId: '', secretAccessKey: '' }
  private authorities: string | undefined

  constructor(settings: Required<ObjectStoreSettings>, deps: S3Deps) {
    const { signal } = this.closing
    this.settings = settings
    this.clock = deps.clock
    this.budget = deps.budget
    this.log = deps.log
    this.environment = deps.environment
    this.location = s3LocationOf(settings.url)
    const serverTime = (): number => this.clock.wall() + this.clockOffsetMs
    this.credentials = credentialsOf({ ...deps, settings: settings.s3, serverTime, signal })
    setMaxListeners(Infinity, signal)
    // A later load would stall a running broker, and could find the files of another release.
    s3Sdk()
  }

  /** The server's time minus the local time. It is 0 until the server refuses a request and shows a clearly different time. */
  get clockOffsetMs(): Millis {
    const offsetMs = this.session?.sdk.config.systemClockOffset ?? 0
    return Math.abs(offsetMs) < skewMsMin ? 0 : offsetMs
  }

  /** Rejects with StoreError, or with the error of the request's body. */
  async send<Output>(request: S3Request, commandOf: CommandOf<Output>): Promise<S3Response<Output>> {
    if (request.key?.split('/').includes('..') === true) throw this.errorOf(request, 'access-denied', 'the key is outside the prefix')
    const limitMs =
      kindOf(request) === 'uploads' || request.mayBeSlow === true ? uploadMaxMs : stallTimeoutsPerRequest * this.settings.stallTimeoutMs
    const deadline = (request.startedAt ?? this.clock.mono()) + limitMs
    let hasRefreshed = false
    for (let attempt = 1; !this.isClosed; attempt += 1) {
      const outcome = await this.attempt(request, commandOf, attempt, deadline)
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
    return new StoreError(problem, `${action} on s3://${this.location.bucket}/${this.location.prefix}${key} failed: ${reason}.`, detail)
  }

  /** The error for an entry that a successful response lists as failed. */
  async entryErrorOf(request: S3Request, entry: unknown): Promise<StoreError> {
    const { problem, reason } = failureOf(serviceErrorOf(entry), 200, request.action, (await this.openSession()).address)
    return this.errorOf(request, problem, reason)
  }

  close(): void {
    this.closing.abort()
    for (const pool of this.pools.values()) pool.close()
  }

  /** An invalid endpoint variable fails the requests, and not the broker's start. */
  private async openSession(): Promise<Session> {
    if (this.session !== undefined) return this.session
    const { url, s3 } = this.settings
    const profile = profileNameOf(s3.credentials, this.environment)
    const address = s3AddressOf(url, s3, this.environment, profile === null ? {} : await readProfileDefaults(profile))
    return (this.session ??= { address, sdk: createSdkClient(address, () => Promise.resolve(this.signingKeys)) })
  }

  private async attempt<Output>(
    request: S3Request,
    commandOf: CommandOf<Output>,
    attempt: number,
    deadline: Millis,
  ): Promise<S3Response<Output> | Failure> {
    // The credentials come first: they prove that the profile exists, before its endpoint is fixed.
    this.signingKeys = await this.credentials.get()
    const { lastError } = this.credentials
    if (lastError instanceof StoreError) this.warn('credentials', `${lastError.message} Using the last credentials until S3 refuses them.`)
    const { address, sdk } = await this.openSession()
    const signedOffsetMs = this.clockOffsetMs
    const command = commandOf({ Bucket: address.bucket, Key: address.prefix + (request.key ?? '') })
    const transport = (signed: SignedRequest): Promise<Reply> => this.exchange(request, signed, attempt, deadline)
    const outcome = await sendCommand(sdk, command, transport).catch((error: unknown) => {
      if (error instanceof NetworkError) return this.onNetworkError(error, address)
      throw error
    })
    if ('problem' in outcome) return outcome
    if ('output' in outcome) return { ...outcome.reply, output: outcome.output }
    const { reply, error } = outcome
    const failure = failureOf(serviceErrorOf(error), reply.status, request.action, address)
    if (this.noteClockCorrection(signedOffsetMs)) return { ...failure, isRetriable: true }
    // AWS refuses an expired token with status 400, which other servers use for an unsupported request.
    const isAccepted = request.acceptedStatuses?.includes(reply.status) === true && failure.needsNewCredentials !== true
    return isAccepted ? { ...reply, output: {} } : failure
  }

  private async exchange(
    request: S3Request,
    { url, options, body: document }: SignedRequest,
    attempt: number,
    deadline: Millis,
  ): Promise<Reply> {
    const { body = document, responseBytesMax = documentBytesMax } = request
    return this.poolOf(request, url).exchange({
      url,
      options: { ...options, ca: this.readAuthorities(request) },
      signals: [this.closing.signal, request.signal],
      into: request.into,
      body: body === undefined ? undefined : slicesOf(body),
      responseBytesMax,
      stallTimeoutMs: this.settings.stallTimeoutMs,
      confirmationTimeoutMs: options.method === 'GET' ? undefined : this.confirmationTimeoutMs(body, attempt),
      timeoutMs: Math.max(1, deadline - this.clock.mono()),
      onSocket: (socket) => this.count(socket),
    })
  }

  private onNetworkError(error: NetworkError, address: S3Address): Failure {
    // The file may have been replaced along with the server's certificate.
    this.authorities = undefined
    const failure = networkFailureOf(error, address)
    return { ...failure, reason: failure.reason + unusedProxyHint(new URL(address.bucketUrl), this.settings.s3.proxy, this.environment) }
  }

  /** Returns true if the SDK has corrected its time since a request was signed. Servers differ in their error code for a wrong time. */
  private noteClockCorrection(signedOffsetMs: Millis): boolean {
    const offsetMs = this.clockOffsetMs
    if (Math.abs(offsetMs - signedOffsetMs) < skewMsMin) return false
    // The offset returns to 0 after an operator has corrected the local clock.
    if (offsetMs === 0) return true
    const difference = `${Math.round(Math.abs(offsetMs) / 1000)} s ${offsetMs > 0 ? 'behind' : 'ahead of'}`
    const remedy = "Signing with the server's time. Correct the clock, because retention uses it."
    this.warn('clock', `This machine's clock is ${difference} the S3 server's. ${remedy}`)
    return true
  }

  private warn(kind: 'clock' | 'credentials' | 'timeout', message: string): void {
    if (!this.isClosed && this.warnings(kind).admit(this.clock.mono())) this.log?.write('warn', 'remote-store-degraded', message)
  }

  private confirmationTimeoutMs(body: S3Request['body'], attempt: number): Millis {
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
