import {
  type ClientRequest,
  request as httpRequest,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type OutgoingHttpHeaders,
} from 'node:http'
import { request as httpsRequest, type RequestOptions } from 'node:https'
import type { Socket } from 'node:net'
import { freeMemory } from '../../base/free-memory.ts'
import { NetworkError } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { trustOptions } from '../tls/trust-options.ts'

export interface Exchange {
  readonly url: URL
  readonly options: Omit<RequestOptions, 'headers'> & { readonly headers: OutgoingHttpHeaders | undefined }
  readonly body?: AsyncIterable<Buffer> | undefined
  readonly responseBytesMax: number
  /** Receives the body of a successful response, and holds `responseBytesMax`. It is not written after the exchange has ended. */
  readonly into?: Buffer | undefined
  /** Each cancels the exchange. `AbortSignal.any` would leak memory with a long-lived signal in Node 20. */
  readonly signals: readonly (AbortSignal | undefined)[]
  /** Excludes the time spent waiting for `body` or for a free connection. */
  readonly stallTimeoutMs: Millis
  /** Replaces the stall timeout between the last byte of `body` and the response. */
  readonly confirmationTimeoutMs?: Millis | undefined
  readonly timeoutMs: Millis
  readonly onSocket?: (socket: Socket) => void
}

export interface Reply {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: Buffer
}

const errorBytesMax = 64 * 1024

/** Sends one request and reads its whole response. Never follows a redirect. Rejects with NetworkError, or with the error of `body`. */
export async function exchange(settings: Exchange): Promise<Reply> {
  const { url, options, body, signals, stallTimeoutMs, confirmationTimeoutMs, timeoutMs, onSocket } = settings
  if (signals.some((it) => it?.aborted === true)) throw cancellation()
  const request = createRequest(url, options)
  const timers: { stall?: NodeJS.Timeout; confirmation?: NodeJS.Timeout; total?: NodeJS.Timeout } = {}
  let isStallExpected = false
  let hasResponse = false
  const onProgress = (): void => void timers.stall?.refresh()
  // `destroy` reports nothing while the request waits for a connection.
  const cancel = (): void => void request.emit('error', cancellation())
  const timeOut = (message: string): void => void request.emit('error', new NetworkError('ETIMEDOUT', message))
  const onStall = (): void => (isStallExpected && !hasResponse ? onProgress() : timeOut(`no progress for ${stallTimeoutMs} ms`))
  for (const it of signals) it?.addEventListener('abort', cancel)

  const awaitConfirmation = (): void => {
    if (confirmationTimeoutMs === undefined || hasResponse || request.destroyed) return
    isStallExpected = true
    timers.confirmation = setTimeout(timeOut, confirmationTimeoutMs, `no confirmation within ${confirmationTimeoutMs} ms of the last byte`)
  }

  const sendBody = async (): Promise<void> => {
    isStallExpected = true
    for await (const slice of body ?? []) {
      isStallExpected = false
      onProgress()
      if (!(await write(request, slice))) return
      isStallExpected = true
    }
    isStallExpected = false
    onProgress()
    request.end(awaitConfirmation)
  }

  try {
    const reply = await new Promise<Reply>((resolve, reject) => {
      const fail = (error: unknown): void => reject(networkErrorOf(error))
      timers.total = setTimeout(timeOut, timeoutMs, `no complete response within ${Math.round(timeoutMs)} ms`)
      request.on('error', fail).on('response', (response) => {
        hasResponse = true
        clearTimeout(timers.confirmation)
        onProgress()
        readReply(response, settings, onProgress).then(resolve, fail)
      })
      request.once('socket', (socket) => {
        onSocket?.(socket)
        timers.stall = setTimeout(onStall, stallTimeoutMs)
        sendBody().catch(reject)
      })
    })
    // A server may refuse an upload before it has read the body.
    if (!request.writableEnded) request.destroy()
    return reply
  } catch (error) {
    // This also removes the response's `data` listeners.
    request.destroy()
    throw error
  } finally {
    for (const it of signals) it?.removeEventListener('abort', cancel)
    for (const it of Object.values(timers)) clearTimeout(it)
  }
}

function createRequest(url: URL, options: RequestOptions): ClientRequest {
  try {
    if (url.protocol !== 'https:') return httpRequest(url, options)
    return httpsRequest(url, { ...options, ...trustOptions(options.ca), rejectUnauthorized: true })
  } catch (error) {
    throw networkErrorOf(error)
  }
}

/** Resolves when the kernel has the bytes, or with false if the request has ended. */
function write(request: ClientRequest, bytes: Buffer): Promise<boolean> {
  return new Promise((resolve) => {
    const onDone = (): void => {
      request.off('close', onDone)
      resolve(!request.destroyed)
    }
    request.on('close', onDone).write(bytes, onDone)
  })
}

function readReply(response: IncomingMessage, { responseBytesMax, into }: Exchange, onProgress: () => void): Promise<Reply> {
  const { statusCode: status = 0, headers } = response
  const bytesMax = status < 300 ? responseBytesMax : errorBytesMax
  let body = (status < 300 ? into : undefined) ?? Buffer.allocUnsafeSlow(Math.min(Number(headers['content-length'] ?? 0), bytesMax))
  let bytes = 0
  return new Promise((resolve, reject) => {
    response.on('data', (chunk: Buffer) => {
      const end = bytes + chunk.length
      if (end > bytesMax) return reject(new NetworkError('EMSGSIZE', `the response (HTTP ${status}) is larger than ${bytesMax} bytes`))
      if (end > body.length) body = Buffer.concat([body], Math.min(2 * end, bytesMax))
      bytes += chunk.copy(body, bytes)
      // The parser allocates each chunk. The next one reuses this memory, without page faults or garbage collections.
      freeMemory(chunk)
      onProgress()
    })
    response.on('error', () => reject(new NetworkError('ECONNRESET', `the response was truncated after ${bytes} bytes`)))
    response.on('end', () => resolve({ status, headers, body: body.subarray(0, bytes) }))
  })
}

function cancellation(): NetworkError {
  return new NetworkError('ABORT_ERR', 'the request was cancelled')
}

function networkErrorOf(error: unknown): NetworkError {
  const { code = 'EUNKNOWN', message } = error as NodeJS.ErrnoException
  return new NetworkError(code, message.trim() || code)
}
