// Connects the AWS SDK to our settings and our HTTP exchange. The SDK builds, signs and parses the messages (decision 0090).
import { createHash } from 'node:crypto'
import { Readable } from 'node:stream'
import type * as Sdk from '@aws-sdk/client-s3'
import type * as Protocols from '@smithy/core/protocols'
import { lazyPackage } from '../../base/lazy-package.ts'
import { messageOf } from '../../base/log-text.ts'
import { StoreError } from '../../base/object-store.ts'
import type { Credentials } from './credentials.ts'
import type { Reply } from './http-exchange.ts'
import type { S3Address } from './s3-address.ts'

export const s3Sdk = lazyPackage<typeof Sdk>('@aws-sdk/client-s3')
const protocols = lazyPackage<typeof Protocols>('@smithy/core/protocols')

export interface SignedRequest {
  readonly url: URL
  readonly options: { readonly method: string; readonly path: string; readonly headers: Record<string, string> }
  readonly body: Buffer | undefined
}

export type Transport = (request: SignedRequest) => Promise<Reply>

/** Any command of the SDK whose result is `Output`. */
export interface Command<Output> {
  readonly input: object
  resolveMiddleware(...args: never[]): (args: never) => Promise<{ readonly output: Output }>
}

/** `error` is the SDK's exception for an error response, or for one that it cannot parse. */
export type Outcome<Output> = { readonly reply: Reply; readonly output: Output } | { readonly reply: Reply; readonly error: unknown }

/** An option that is left out is read from AWS's variables and from ~/.aws/config, which may be meant for other programs. */
export const fixedOptions = {
  // The mode `auto` contacts the instance metadata address.
  defaultsMode: 'standard',
  retryMode: 'standard',
  useFipsEndpoint: false,
  useDualstackEndpoint: false,
  authSchemePreference: [],
  sigv4aSigningRegionSet: [],
  disableClockSkewCorrection: false,
  userAgentAppId: 'odradek',
} satisfies Sdk.S3ClientConfig

const refusalStatuses = new Set([400, 401, 403])

/** A command's input carries its transport, because any option of `send` keeps the SDK from caching its middleware. */
const transportKey = Symbol('transport')

/** The client makes one attempt, and is only for `sendCommand`. */
export function createSdkClient({ bucketUrl, region }: S3Address, credentials: () => Promise<Credentials>): Sdk.S3Client {
  const authSchemes = [{ name: 'sigv4', signingName: 's3', signingRegion: region, properties: {} }]
  const endpoint = { url: new URL(bucketUrl), properties: { authSchemes } }
  const client = new (s3Sdk().S3Client)({
    ...fixedOptions,
    // The SDK's own rules override the path style for some buckets, and refuse some region names of compatible servers.
    endpointProvider: () => endpoint,
    region: 'us-east-1',
    ignoreConfiguredEndpointUrls: true,
    useArnRegion: false,
    disableS3ExpressSessionAuth: true,
    // Without the mark, the SDK would keep credentials that S3 has refused.
    credentials: Object.assign(() => credentials(), { memoized: true }),
    maxAttempts: 1,
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    expectContinueHeader: false,
    cacheMiddleware: true,
    cacheEndpoints: true,
  })
  client.middlewareStack.add(
    (next) => (args) => {
      makePortable(args.request as Protocols.HttpRequest)
      return next(args)
    },
    { step: 'build', priority: 'low' },
  )
  // As the innermost middleware, this takes the place of the SDK's request handler.
  client.middlewareStack.add(
    () =>
      ({ request, input }) =>
        handle(request as Protocols.HttpRequest, Reflect.get(input, transportKey) as Transport),
    { step: 'deserialize', priority: 'low' },
  )
  return client
}

/** Rejects with the error of `transport`, or with StoreError. */
export async function sendCommand<Output>(client: Sdk.S3Client, command: Command<Output>, transport: Transport): Promise<Outcome<Output>> {
  let exchange: Promise<Reply> | undefined
  Reflect.set(command.input, transportKey, (request: SignedRequest) => (exchange = transport(request)))
  const result = await client.send(command as never).then(
    (output) => ({ output: output as Output }),
    (error: unknown) => {
      if (exchange === undefined) throw new StoreError('unavailable', `The AWS SDK cannot create the request: ${messageOf(error)}`)
      return { error }
    },
  )
  return { reply: await (exchange as Promise<Reply>), ...result }
}

/** Does the work of the SDK's request handler. */
export async function handle(request: Protocols.HttpRequest, transport: Transport): Promise<{ response: Protocols.HttpResponse }> {
  const { protocol, hostname, port, method, headers } = request
  const query = protocols().buildQueryString(request.query)
  const body = request.body as string | Uint8Array | undefined
  const reply = await transport({
    url: new URL(`${protocol}//${hostname}:${port ?? ''}`),
    options: { method, path: query === '' ? request.path : `${request.path}?${query}`, headers },
    body: body === undefined || Buffer.isBuffer(body) ? body : Buffer.from(body),
  })
  // The SDK fails a download whose unused Last-Modified has another format than S3's.
  const { date, 'last-modified': _lastModified, ...used } = reply.headers
  const replyHeaders = (showsServerTime(reply) ? { ...used, date } : used) as Record<string, string>
  return { response: { statusCode: reply.status, headers: replyHeaders, body: Readable.from([reply.body]) } }
}

/** The SDK would take the time from every response, also from a proxy's own page, or at the end of a slow download. */
function showsServerTime({ status, body }: Reply): boolean {
  return refusalStatuses.has(status) && body.includes('<Code>')
}

/** Leaves only what every compatible server accepts. */
function makePortable({ method, query, headers, body }: Protocols.HttpRequest): void {
  delete query['x-id']
  // The transport streams this body, and Content-MD5 protects it.
  if (method === 'PUT' && body === undefined) headers['x-amz-content-sha256'] = 'UNSIGNED-PAYLOAD'
  // The SDK gives DeleteObjects only a CRC-32, and older servers require the MD5.
  if (typeof body === 'string') {
    delete headers['x-amz-checksum-crc32']
    delete headers['x-amz-sdk-checksum-algorithm']
    headers['content-md5'] = createHash('md5').update(body).digest('base64')
  }
}
