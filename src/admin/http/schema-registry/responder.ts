// The HTTP side of the schema registry: media types, limits on bodies, and errors in Confluent's format.
import type { Socket } from 'node:net'
import type { Log } from '../../../base/ports.ts'
import { requestBodyBytesMax, type RegistryResponse } from '../../../broker/schema-registry/contract.ts'
import { ApiError, apiErrorOf } from '../api/errors.ts'
import { readBody } from '../api/read-body.ts'
import type { Respond } from '../listener.ts'

/** The bodies of all requests in progress. */
const bufferedBytesMax = 16 * requestBodyBytesMax
const mediaType = 'application/vnd.schemaregistry.v1+json'
const acceptedMediaTypes = /^application\/(?:vnd\.schemaregistry(?:\.v1)?\+json|json|octet-stream)\s*(?:;|$)/i

export interface RegistryExchange {
  readonly request: Request
  readonly socket: Socket
  /** With the query, as the client sent it. */
  readonly path: string
  /** The first call reads the body, so a client that is refused before it takes no memory. */
  readonly body: () => Promise<string>
}

/** Rejects with ApiError. */
export type RegistryEndpoint = (exchange: RegistryExchange) => Promise<RegistryResponse>

export function registryResponder(log: Log, endpoint: RegistryEndpoint): Respond {
  let bufferedBytes = 0
  return async (request, { incoming }) => {
    let ownBytes = 0
    let text: Promise<string> | null = null
    const reserve = (bytes: number): boolean => {
      ownBytes += bytes
      bufferedBytes += bytes
      return bufferedBytes <= bufferedBytesMax
    }
    const read = async (): Promise<string> => {
      const bytes = await readBody(incoming.iterator({ destroyOnReturn: false }), requestBodyBytesMax, reserve)
      if (bytes !== null) return textOf(request, bytes)
      if (ownBytes > requestBodyBytesMax)
        throw new ApiError(413, 'REQUEST_TOO_LARGE', `The body is larger than ${requestBodyBytesMax} bytes.`)
      throw new ApiError(429, 'TOO_MANY_REQUESTS', 'Too many large requests are in progress. Try again in a few seconds.')
    }
    try {
      // Browsers send Origin with every write, and applications never do.
      if (request.headers.has('origin'))
        throw new ApiError(403, 'ACCESS_DENIED', 'The schema registry refuses requests from web pages, which have an Origin header.')
      const { status, body } = await endpoint({
        request,
        socket: incoming.socket,
        path: incoming.url ?? '/',
        body: () => (text ??= read()),
      })
      return responseOf(request, status, body)
    } catch (error) {
      const { status, message } = apiErrorOf(error, log, 'the schema registry')
      return responseOf(request, status, JSON.stringify({ error_code: status, message }))
    } finally {
      bufferedBytes -= ownBytes
    }
  }
}

function textOf({ headers }: Request, bytes: Buffer): string {
  if (bytes.length > 0 && !acceptedMediaTypes.test(headers.get('content-type') ?? mediaType))
    throw new ApiError(415, 'UNSUPPORTED_MEDIA_TYPE', `Send the header Content-Type: ${mediaType}, or application/json.`)
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes)
  } catch {
    throw new ApiError(400, 'INVALID_REQUEST', 'The body is not valid UTF-8.')
  }
}

function responseOf(request: Request, status: number, body: string): Response {
  const accepted = (request.headers.get('accept') ?? '').toLowerCase()
  const type = [mediaType, 'application/vnd.schemaregistry+json', 'application/json'].find((it) => accepted.includes(it))
  const headers = {
    'Content-Type': type ?? mediaType,
    'Cache-Control': 'no-store',
    'X-Content-Type-Options': 'nosniff',
    ...(status === 401 && { 'WWW-Authenticate': 'Basic realm="odradek", charset="UTF-8"' }),
  }
  return new Response(body === '' ? null : body, { status, headers })
}
