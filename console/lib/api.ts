import { changeIdHeader, retryHeader, tryOtherBroker } from '../../src/admin/http/access/session-view.ts'
import { PATH_PREFIX } from './path-prefix.ts'
import { Store } from './store.ts'

export const API_ROOT = `${PATH_PREFIX}/api/v1`

export type Query = Readonly<Record<string, string | number | boolean | undefined>>

export class ApiError extends Error {
  /** The HTTP status, or 0 if the node did not respond. */
  readonly status: number
  /** Kafka's name of the error, such as TOPIC_AUTHORIZATION_FAILED. */
  readonly code: string
  /** From the header Retry-After, which a proxy may send. Otherwise 0. */
  readonly retryAfterMs: number
  /** The request was a change, and the cluster may have applied it. */
  isOutcomeUnknown = false

  constructor(status: number, code: string, message: string, retryAfterMs = 0) {
    super(message)
    this.status = status
    this.code = code
    this.retryAfterMs = retryAfterMs
  }
}

/** The number of responses with status 401, each of which means that the session may have ended. */
export const unauthorized = new Store(0)

export const apiPath = (...segments: readonly (string | number)[]): string => `/${segments.map(encodeURIComponent).join('/')}`

export function apiUrl(path: string, query: Query = {}): string {
  const search = new URLSearchParams()
  for (const [name, value] of Object.entries(query)) if (value !== undefined) search.set(name, String(value))
  return `${API_ROOT}${path}${search.size === 0 ? '' : `?${search.toString()}`}`
}

export function toApiError(error: unknown): ApiError {
  return error instanceof ApiError ? error : new ApiError(0, '', error instanceof Error ? error.message : String(error))
}

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

/** A wrong header must not stop the page for good. */
const RETRY_AFTER_MS_MAX = 300_000

/** The header has seconds or a date (RFC 9110). A date counts from the response's own, because the browser's clock may be wrong. */
function retryAfterMsOf({ headers }: Response): number {
  const value = headers.get('retry-after') ?? ''
  const ms = /^\d+$/.test(value) ? Number(value) * 1000 : Date.parse(value) - Date.parse(headers.get('date') ?? '')
  return ms > 0 ? Math.min(ms, RETRY_AFTER_MS_MAX) : 0
}

async function errorOf(response: Response): Promise<ApiError> {
  if (response.status === 401) unauthorized.set(unauthorized.value + 1)
  const body = (await response.json().catch(() => undefined)) as { code?: string; message?: string } | undefined
  return new ApiError(
    response.status,
    body?.code ?? '',
    body?.message ?? `The node responded with status ${response.status}.`,
    retryAfterMsOf(response),
  )
}

interface RequestOptions {
  readonly query?: Query | undefined
  readonly body?: unknown
  readonly signal?: AbortSignal | undefined
}

type Method = 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'

const BROKER_ATTEMPTS_MAX = 20
/** The pauses add up to 10 s. The first ones are short, because a load balancer usually needs only a few attempts. */
const pauseMsAfter = (attempt: number): number => 4 * attempt ** 2

/** Whether the broker could not use the login, and has changed nothing. */
async function needsOtherBroker(response: Response): Promise<boolean> {
  return response.status === 409 && (await errorOf(response.clone())).code === tryOtherBroker
}

/** `crypto.randomUUID` is missing on a page without HTTPS. */
const randomId = (): string => crypto.getRandomValues(new Uint32Array(4)).join('-')

function send(method: Method, path: string, { query, body, signal }: RequestOptions, headers: Record<string, string> = {}) {
  return fetch(apiUrl(path, query), {
    method,
    signal: signal ?? null,
    headers: { ...headers, ...(method === 'GET' ? {} : { 'content-type': 'application/json', [changeIdHeader]: randomId() }) },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  }).catch((error: unknown) => {
    throw signal?.aborted === true ? error : new ApiError(0, '', `The node at ${location.host} did not respond. Check that it is running.`)
  })
}

/** Behind a load balancer, each attempt may reach another broker. The last one asks for a final response. */
async function sendToUsableBroker(method: Method, path: string, options: RequestOptions): Promise<Response> {
  for (let attempt = 1; attempt < BROKER_ATTEMPTS_MAX; attempt += 1) {
    const response = await send(method, path, options, { [retryHeader]: '1' })
    if (!(await needsOtherBroker(response))) return response
    await sleep(pauseMsAfter(attempt))
  }
  return send(method, path, options)
}

/** Every request to the API goes through this function. */
async function request(method: Method, path: string, options: RequestOptions): Promise<Response> {
  const response = await sendToUsableBroker(method, path, options)
  if (!response.ok) throw await errorOf(response)
  return response
}

const isChange = (method: Method, { query }: RequestOptions): boolean => method !== 'GET' && String(query?.['dryRun']) !== 'true'

/** Any other failure can follow the change: a lost or truncated response, a proxy's error, or a timeout inside the cluster. */
const isRefusal = (error: unknown): boolean => error instanceof ApiError && error.status >= 400 && error.status < 500

export async function api<T>(method: Method, path: string, options: RequestOptions = {}): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      const response = await request(method, path, options)
      return (response.status === 204 ? undefined : await response.json()) as T
    } catch (error) {
      if (isChange(method, options) && !isRefusal(error)) throw Object.assign(toApiError(error), { isOutcomeUnknown: true })
      await uploadAgainOrThrow(error, options, attempt)
    }
  }
}

/** Reads server-sent events, and throws the event `failure` as ApiError. EventSource cannot send headers, and hides error responses. */
export async function* apiEvents(path: string, options: RequestOptions): AsyncGenerator<{ name: string; data: unknown }> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return yield* eventsOf(await request('GET', path, options))
    } catch (error) {
      await uploadAgainOrThrow(error, options, attempt)
    }
  }
}

async function* eventsOf({ body, status }: Response): ReturnType<typeof apiEvents> {
  if (body === null) return
  const reader = body.pipeThrough(new TextDecoderStream()).getReader()
  let rest = ''
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const events = (rest + chunk.value).split('\n\n')
    rest = events.pop() ?? ''
    for (const event of events) {
      const [, name, data = ''] = /^event: (\w+)\ndata: (.*)$/s.exec(event) ?? []
      if (name === 'failure') {
        const { code, message } = JSON.parse(data) as { code: string; message: string }
        throw new ApiError(status, code, message)
      }
      if (name !== undefined) yield { name, data: JSON.parse(data) }
    }
  }
}

const UPLOAD_ROUNDS_MAX = 6

/** Repeats the upload of the schema file with this id. Only the broker that received a file has it. */
export const uploads = new Map<string, () => Promise<unknown>>()

async function uploadAgainOrThrow(error: unknown, { query, body }: RequestOptions, round: number): Promise<void> {
  if (toApiError(error).code !== 'SCHEMA_FILE_NOT_FOUND' || round > UPLOAD_ROUNDS_MAX) throw error
  const sent = JSON.stringify([query, body])
  // With one upload in every round, round robin could send all uploads to one broker, and all requests to another.
  for (const [id, upload] of uploads) if (sent.includes(id)) for (let count = 0; count < round; count += 1) await upload()
}
