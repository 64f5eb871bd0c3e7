import { createReadStream } from 'node:fs'
import { type Agent, request as httpRequest, type IncomingMessage } from 'node:http'
import { request as httpsRequest } from 'node:https'
import type { Readable } from 'node:stream'
import type { ConnectionOptions } from 'node:tls'
import { type HttpRequest, type HttpResponse, NetworkError } from '../../base/ports.ts'
import type { TlsSettings } from '../../base/tls-settings.ts'
import { trustOptions } from '../tls/trust-options.ts'
import { decodeLeniently } from '../user-files.ts'
import { clearTimeout, setTimeout, wallNow } from './real-timers.ts'

/** Implements `Http.fetch`. Requests are rare, so each has its own connection. */
export async function fetchUrl(request: HttpRequest, agentOf?: (signal: AbortSignal) => Agent): Promise<HttpResponse> {
  const expiry = new AbortController()
  const timer = setTimeout(() => expiry.abort(), request.timeoutMs).unref()
  const timeout = expiry.signal
  const signal = request.signal === undefined ? timeout : AbortSignal.any([timeout, request.signal])
  try {
    const url = new URL(request.url)
    if (url.protocol === 'file:') return { status: 200, body: await readBody(createReadStream(url, { signal }), request) }
    const response = await send(url, request, signal, agentOf?.(signal) ?? false)
    const retryAfterMs = 1000 * Number(response.headers['retry-after'])
    return { status: response.statusCode ?? 0, body: await readBody(response, request), ...(retryAfterMs > 0 && { retryAfterMs }) }
  } catch (error) {
    if (timeout.aborted) throw new NetworkError('ETIMEDOUT', `no complete response within ${request.timeoutMs} ms`)
    if (error instanceof NetworkError || !(error instanceof Error)) throw error
    const code = (error as NodeJS.ErrnoException).code ?? 'EUNKNOWN'
    throw new NetworkError(code, error.message === '' ? code : error.message)
  } finally {
    clearTimeout(timer)
  }
}

async function send(
  url: URL,
  { method = 'GET', body, post, tls, headers }: HttpRequest,
  signal: AbortSignal,
  agent: Agent | false,
): Promise<IncomingMessage> {
  const postHeaders = post === undefined ? {} : { authorization: post.authorization, 'content-type': 'application/x-www-form-urlencoded' }
  const options = {
    method: post === undefined ? method : 'POST',
    // Web firewalls, such as AWS's core rule set, refuse a request without a User-Agent.
    headers: { accept: 'application/json', 'user-agent': 'odradek', ...headers, ...postHeaders },
    agent,
    signal,
  }
  const tlsOptions = tls === undefined ? trustOptions() : await tlsOptionsOf(tls)
  return new Promise((resolve, reject) => {
    const sent =
      url.protocol === 'https:'
        ? httpsRequest(url, { ...options, ...tlsOptions, rejectUnauthorized: true }, resolve)
        : httpRequest(url, options, resolve)
    sent.on('error', reject).end(post?.form ?? body)
  })
}

/** The stores are read for each request, so a replaced file takes effect. */
async function tlsOptionsOf(tls: TlsSettings): Promise<ConnectionOptions> {
  const { loadCredentials } = await import('../tls/credentials.ts')
  return {
    secureContext: loadCredentials(tls, wallNow()).clientContext,
    ...(tls.checksHostName ? {} : { checkServerIdentity: () => undefined }),
  }
}

async function readBody(stream: Readable, { responseBytesMax }: HttpRequest): Promise<string> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of stream as AsyncIterable<Buffer>) {
    bytes += chunk.length
    if (bytes > responseBytesMax) throw new NetworkError('EMSGSIZE', `the response is larger than ${responseBytesMax} bytes`)
    chunks.push(chunk)
  }
  return decodeLeniently(Buffer.concat(chunks))
}
