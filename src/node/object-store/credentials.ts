// The sources of S3 credentials. Only the chosen one is tried: the SDK's chain would go on to the machine's role if a key is missing.
// Each load creates a new provider, because a provider's own cache would hide a failed refresh.
import { readFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import type * as Http from '@aws-sdk/credential-provider-http'
import type * as Ini from '@aws-sdk/credential-provider-ini'
import type * as WebIdentity from '@aws-sdk/credential-provider-web-identity'
import type { HttpRequest } from '@smithy/core/protocols'
import { jsonObjectOf } from '../../base/json.ts'
import { lazyPackage } from '../../base/lazy-package.ts'
import { messageOf } from '../../base/log-text.ts'
import { type S3Settings, StoreError } from '../../base/object-store.ts'
import { type Clock, NetworkError } from '../../base/ports.ts'
import { type Loaded, RefreshedValue } from '../../base/refreshed-value.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import type { Environment } from '../../config/environment.ts'
import { profileNameOf } from './aws-profile.ts'
import { fixedOptions, handle, type SignedRequest } from './aws-sdk.ts'
import { slicesOf } from './body.ts'
import { ConnectionPool } from './connection-pool.ts'
import type { Reply } from './http-exchange.ts'
import { type HttpProxy, proxyFor, unusedProxyHint } from './proxy.ts'
import { stsRegionOf, stsUrlOf } from './s3-address.ts'
import { serviceErrorOf } from './s3-errors.ts'

const httpProvider = lazyPackage<typeof Http>('@aws-sdk/credential-provider-http')
const iniProvider = lazyPackage<typeof Ini>('@aws-sdk/credential-provider-ini')
const webIdentityProvider = lazyPackage<typeof WebIdentity>('@aws-sdk/credential-provider-web-identity')

export interface Credentials {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string
}

interface Issued extends Credentials {
  readonly expiration?: Date
}

interface Context {
  readonly settings: S3Settings
  readonly environment: Environment
  readonly clock: Clock
  readonly serverTime: () => Timestamp
  readonly signal: AbortSignal
}

const backoff = { retryBackoffMs: 500, retryBackoffMaxMs: 10_000 }
const limits = { responseBytesMax: 64 * 1024, stallTimeoutMs: 5_000, timeoutMs: 10_000 }
/** A profile's `credential_process` has no limit of its own. */
const loadMsMax: Millis = 60_000
const attemptsMax = 3
const retryDelayMsMax: Millis = 200
const refreshAfterMsMin: Millis = 10_000

/** `get` rejects with StoreError. */
export function credentialsOf(context: Context): RefreshedValue<Credentials> {
  const { credentials } = context.settings
  const profile = profileNameOf(credentials, context.environment)
  const source = profile === null ? `the source '${credentials.source}'` : `the profile '${profile}'`
  return new RefreshedValue(context.clock, backoff, async () => {
    try {
      return withLifetime(await withinTimeLimit(issue(context, profile), context.signal), context.serverTime())
    } catch (error) {
      throw new StoreError('bad-credentials', `Cannot get S3 credentials from ${source}: ${reasonOf(error)}.`)
    }
  })
}

async function issue(context: Context, profile: string | null): Promise<Issued> {
  const { credentials } = context.settings
  if (profile !== null) return fromProfile(context, profile)
  if (credentials.source === 'keys') return credentials
  if (credentials.source === 'web-identity') return fromWebIdentity(context)
  if (credentials.source === 'container') return withRetries(() => fromContainer(context))
  if (credentials.source === 'instance') return withRetries(() => fromInstance(context))
  return fromEnvironment(context)
}

function fromEnvironment({ environment }: Context): Issued {
  return {
    accessKeyId: required(environment, 'AWS_ACCESS_KEY_ID'),
    secretAccessKey: required(environment, 'AWS_SECRET_ACCESS_KEY'),
    sessionToken: environment['AWS_SESSION_TOKEN']?.trim() ?? '',
  }
}

/** Covers keys, roles, single sign-on and `credential_process`. */
function fromProfile(context: Context, profile: string): Promise<Issued> {
  // A region in `clientConfig` would outrank the profile's `region` and `sso_region`.
  const parentClientConfig = { region: stsRegionOf(context.settings.region, context.environment), profile }
  const options = { clientConfig: clientConfigOf(context), parentClientConfig }
  return iniProvider().fromIni({
    ...options,
    profile,
    ignoreCache: true,
    // The SDK's default for this kind of profile ignores `clientConfig`.
    roleAssumerWithWebIdentity: ({ RoleArn: roleArn, RoleSessionName: roleSessionName, WebIdentityToken: webIdentityToken }) =>
      webIdentityProvider().fromWebToken({ ...options, roleArn, roleSessionName, webIdentityToken })(),
  })()
}

async function fromWebIdentity(context: Context): Promise<Issued> {
  const { environment, settings } = context
  const sts = { endpoint: stsUrlOf(settings.region, environment).href, region: 'us-east-1' }
  return webIdentityProvider().fromWebToken({
    roleArn: required(environment, 'AWS_ROLE_ARN'),
    roleSessionName: environment['AWS_ROLE_SESSION_NAME'] || 'odradek',
    webIdentityToken: await readToken(required(environment, 'AWS_WEB_IDENTITY_TOKEN_FILE')),
    // The request is not signed, so only the endpoint selects the region.
    clientConfig: { ...clientConfigOf(context), ...sts },
  })()
}

/** The provider has its own connections, which never use a proxy. */
async function fromContainer({ environment }: Context): Promise<Issued> {
  const path = environment['AWS_CONTAINER_CREDENTIALS_RELATIVE_URI'] ?? ''
  const file = environment['AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE']
  return httpProvider().fromHttp({
    awsContainerCredentialsRelativeUri: path,
    awsContainerCredentialsFullUri: path === '' ? required(environment, 'AWS_CONTAINER_CREDENTIALS_FULL_URI') : '',
    // The provider would send the file's final newline.
    awsContainerAuthorizationTokenFile: '',
    awsContainerAuthorizationToken: file ? await readToken(file) : (environment['AWS_CONTAINER_AUTHORIZATION_TOKEN'] ?? ''),
    timeout: limits.stallTimeoutMs,
    // The provider would also pause for `timeout` before each retry.
    maxRetries: 0,
  })()
}

/**
 * Version 2 of EC2's instance metadata service. The SDK's provider uses Node's global agent, so `NODE_USE_ENV_PROXY` would make it ask
 * the proxy, and get the role of the proxy's machine.
 */
async function fromInstance({ environment, signal }: Context): Promise<Issued> {
  const url = new URL(environment['AWS_EC2_METADATA_SERVICE_ENDPOINT'] || 'http://169.254.169.254')
  const call = async (method: string, path: string, headers: Record<string, string>): Promise<string> => {
    const options = { method, path, headers: { ...headers, 'content-length': '0' } }
    const { status, body } = await exchangeOnce({ url, options, body: undefined }, null, signal)
    if (status !== 200) throw new Error(`${url.origin} responded with HTTP ${status}`)
    return body.toString().trim()
  }
  const token = await call('PUT', '/latest/api/token', { 'x-aws-ec2-metadata-token-ttl-seconds': '60' })
  const read = (name: string): Promise<string> =>
    call('GET', `/latest/meta-data/iam/security-credentials/${name}`, { 'x-aws-ec2-metadata-token': token })
  const fields = jsonObjectOf(await read(await read(''))) ?? {}
  const field = (name: string): string => (typeof fields[name] === 'string' ? fields[name] : '')
  const expiration = new Date(field('Expiration'))
  return { accessKeyId: field('AccessKeyId'), secretAccessKey: field('SecretAccessKey'), sessionToken: field('Token'), expiration }
}

/** For the SDK's clients of STS and of single sign-on. */
function clientConfigOf({ settings, environment, signal }: Context): object {
  const transport = async (request: SignedRequest): Promise<Reply> => {
    const { url } = request
    try {
      return await exchangeOnce(request, proxyFor(url, settings.proxy, environment), signal)
    } catch (error) {
      if (!(error instanceof NetworkError)) throw error
      throw new NetworkError(error.code, `${url.origin}: ${error.message}${unusedProxyHint(url, settings.proxy, environment)}`)
    }
  }
  return { ...fixedOptions, maxAttempts: attemptsMax, requestHandler: { handle: (request: HttpRequest) => handle(request, transport) } }
}

/** Without keep-alive, the connection closes with its request. */
function exchangeOnce({ url, options, body }: SignedRequest, proxy: HttpProxy | null, signal: AbortSignal): Promise<Reply> {
  const pool = new ConnectionPool(url, proxy, { agentOptions: {}, tunnelTimeoutMs: limits.stallTimeoutMs, signal })
  return pool.exchange({ url, options, signals: [signal], body: body === undefined ? undefined : slicesOf(body), ...limits })
}

/** Only S3 decides that credentials have expired: AWS may accept them for longer during an outage of their source. */
function withLifetime({ accessKeyId, secretAccessKey, sessionToken = '', expiration }: Issued, now: Timestamp): Loaded<Credentials> {
  const lifetimeMs = (expiration?.getTime() ?? Infinity) - now
  if (accessKeyId === '' || secretAccessKey === '' || Number.isNaN(lifetimeMs)) throw new Error('a key or its expiration is missing')
  const value = { accessKeyId, secretAccessKey, sessionToken }
  return { value, refreshAfterMs: Math.max(refreshAfterMsMin, lifetimeMs / 2), expiresAfterMs: Infinity }
}

async function withinTimeLimit(loading: Promise<Issued>, closing: AbortSignal): Promise<Issued> {
  const loaded = new AbortController()
  const expiry = sleep(loadMsMax, undefined, { signal: AbortSignal.any([closing, loaded.signal]) }).then(() => {
    throw new Error(`no result within ${loadMsMax} ms`)
  })
  return Promise.race([loading, expiry]).finally(() => loaded.abort())
}

async function withRetries(load: () => Promise<Issued>): Promise<Issued> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await load()
    } catch (error) {
      if (attempt === attemptsMax) throw error
    }
    await sleep(retryDelayMsMax * Math.random())
  }
}

/** Omits the text of a response, which may hold a token, and a credential process's arguments and output. */
function reasonOf(error: unknown): string {
  const { status, code } = serviceErrorOf(error)
  if (status !== undefined) return `STS responded with HTTP ${status} ${code}`.trim()
  return messageOf(error)
    .replace(/Command failed.*/s, 'its credential_process failed. Run that command to see why')
    .replace(/(SyntaxError|Unexpected token|").*is not valid JSON.*/s, 'the response is not valid JSON')
    .replaceAll(/\s+/g, ' ')
    .replace(/\.? ?$/, '')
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
