// The sources of S3 credentials. They read the same environment variables as AWS's SDKs, but only the chosen source is ever tried.
import { readFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { jsonObjectOf } from '../../base/json.ts'
import { messageOf } from '../../base/log-text.ts'
import { type S3Settings, StoreError } from '../../base/object-store.ts'
import { type Clock, NetworkError } from '../../base/ports.ts'
import { type Loaded, RefreshedValue } from '../../base/refreshed-value.ts'
import type { Environment } from '../../config/environment.ts'
import { slicesOf } from './body.ts'
import { ConnectionPool } from './connection-pool.ts'
import { type HttpProxy, proxyFor, unusedProxyHint } from './proxy.ts'
import { stsUrlOf } from './s3-address.ts'
import type { ServerClock } from './server-clock.ts'
import { textOf } from './xml.ts'

export interface Credentials {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string
}

interface Context {
  readonly environment: Environment
  readonly clock: Clock
  readonly serverClock: ServerClock
  readonly bucketRegion: () => string
  readonly proxy: S3Settings['proxy']
  readonly signal: AbortSignal
}

const backoff = { retryBackoffMs: 500, retryBackoffMaxMs: 10_000 }
const limits = { responseBytesMax: 64 * 1024, stallTimeoutMs: 5_000, timeoutMs: 10_000 }
const attemptsMax = 3
const retryDelayMsMax = 200
const transientCodes = new Set(['IDPCommunicationError', 'Throttling'])
const refreshAfterMsMin = 10_000
/** The loopback, and the agents of ECS and EKS. Other container services need TLS. */
const plainContainerHosts = /^(localhost|127(\.\d+){3}|\[::1\]|169\.254\.170\.23?|\[fd00:ec2::23\])$/

/** `get` rejects with StoreError. */
export function credentialsOf(settings: S3Settings['credentials'], context: Context): RefreshedValue<Credentials> {
  return new RefreshedValue(context.clock, backoff, async () => {
    try {
      return settings.source === 'keys' ? permanent(settings) : await sources[settings.source](context)
    } catch (error) {
      const reason = messageOf(error)
      throw new StoreError('bad-credentials', `Cannot get S3 credentials from the source '${settings.source}': ${reason}.`)
    }
  })
}

const sources = { environment: fromEnvironment, 'web-identity': fromWebIdentity, container: fromContainer, instance: fromInstance }

function fromEnvironment({ environment }: Context): Loaded<Credentials> {
  return permanent({
    accessKeyId: required(environment, 'AWS_ACCESS_KEY_ID'),
    secretAccessKey: required(environment, 'AWS_SECRET_ACCESS_KEY'),
    sessionToken: environment['AWS_SESSION_TOKEN']?.trim() ?? '',
  })
}

async function fromWebIdentity(context: Context): Promise<Loaded<Credentials>> {
  const { environment } = context
  const form = new URLSearchParams({
    Action: 'AssumeRoleWithWebIdentity',
    Version: '2011-06-15',
    RoleArn: required(environment, 'AWS_ROLE_ARN'),
    RoleSessionName: environment['AWS_ROLE_SESSION_NAME'] || 'odradek',
    WebIdentityToken: await readToken(required(environment, 'AWS_WEB_IDENTITY_TOKEN_FILE')),
  })
  const url = stsUrlOf(context.bucketRegion(), environment)
  const headers = { 'content-type': 'application/x-www-form-urlencoded' }
  const proxy = proxyFor(url, context.proxy, environment)
  const xml = await call(context, 'POST', url, headers, { form: form.toString(), proxy }).catch((error: unknown) => {
    if (!(error instanceof NetworkError)) throw error
    throw new Error(`${url.origin}: ${error.message}${unusedProxyHint(url, context.proxy, environment)}`)
  })
  return temporary(context, (name) => textOf(xml, name === 'Token' ? 'SessionToken' : name))
}

async function fromContainer(context: Context): Promise<Loaded<Credentials>> {
  const { environment } = context
  const path = environment['AWS_CONTAINER_CREDENTIALS_RELATIVE_URI']
  const url = new URL(path ? `http://169.254.170.2${path}` : required(environment, 'AWS_CONTAINER_CREDENTIALS_FULL_URI'))
  if (url.protocol !== 'https:' && !plainContainerHosts.test(url.hostname)) throw new Error(`${url.origin} must use https`)
  const file = environment['AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE']
  const authorization = file ? await readToken(file) : environment['AWS_CONTAINER_AUTHORIZATION_TOKEN']
  return temporary(context, fieldsOf(await call(context, 'GET', url, authorization ? { authorization } : {})))
}

/** Version 2 of EC2's instance metadata service. */
async function fromInstance(context: Context): Promise<Loaded<Credentials>> {
  const origin = context.environment['AWS_EC2_METADATA_SERVICE_ENDPOINT'] || 'http://169.254.169.254'
  const token = await call(context, 'PUT', new URL('/latest/api/token', origin), { 'x-aws-ec2-metadata-token-ttl-seconds': '60' })
  const read = (name: string): Promise<string> =>
    call(context, 'GET', new URL(`/latest/meta-data/iam/security-credentials/${name}`, origin), { 'x-aws-ec2-metadata-token': token })
  const role = await read('')
  return temporary(context, fieldsOf(await read(role)))
}

function permanent(value: Credentials): Loaded<Credentials> {
  return { value, refreshAfterMs: Infinity, expiresAfterMs: Infinity }
}

/** Only S3 decides that credentials have expired: AWS may accept them for longer during an outage of their source. */
function temporary({ serverClock }: Context, field: (name: string) => string): Loaded<Credentials> {
  const value = { accessKeyId: field('AccessKeyId'), secretAccessKey: field('SecretAccessKey'), sessionToken: field('Token') }
  const expiresAfterMs = Date.parse(field('Expiration')) - serverClock.now()
  if (value.accessKeyId === '' || value.secretAccessKey === '' || Number.isNaN(expiresAfterMs))
    throw new Error('the response lacks a key or its expiration')
  return { value, refreshAfterMs: Math.max(refreshAfterMsMin, expiresAfterMs / 2), expiresAfterMs: Infinity }
}

function fieldsOf(json: string): (name: string) => string {
  const object = jsonObjectOf(json) ?? {}
  return (name) => (typeof object[name] === 'string' ? object[name] : '')
}

function required(environment: Environment, name: string): string {
  const value = environment[name]?.trim()
  if (!value) throw new Error(`${name} is not set`)
  return value
}

/** The platform replaces the file regularly, so each refresh reads it. */
async function readToken(path: string): Promise<string> {
  return (await readFile(path, 'utf8')).trim()
}

/** The instance and container services are local, and never get a proxy. An error omits the response's text, which may repeat a token. */
async function call(
  { signal }: Context,
  method: string,
  url: URL,
  headers: Record<string, string>,
  { form, proxy }: { form: string; proxy: HttpProxy | null } = { form: '', proxy: null },
): Promise<string> {
  // Without keep-alive, each connection closes with its request.
  const pool = new ConnectionPool(url, proxy, { agentOptions: {}, tunnelTimeoutMs: limits.stallTimeoutMs, signal })
  const options = { method, headers: { ...headers, 'content-length': form.length } }
  for (let attempt = 1; ; attempt += 1) {
    let isTransient = false
    try {
      const { status, body } = await pool.exchange({ url, options, signals: [signal], body: slicesOf(Buffer.from(form)), ...limits })
      const text = body.toString().trim()
      if (status === 200) return text
      const code = textOf(text, 'Code').slice(0, 60)
      isTransient = status >= 500 || status === 429 || transientCodes.has(code)
      throw new Error(`${url.origin} responded with HTTP ${status} ${code}`.trim())
    } catch (error) {
      isTransient ||= error instanceof NetworkError && error.code === 'ECONNRESET'
      if (!isTransient || attempt === attemptsMax) throw error
    }
    await sleep(retryDelayMsMax * Math.random())
  }
}
