import { PATH_PREFIX } from './path-prefix.ts'
import { Store } from './store.ts'

export const API_ROOT = `${PATH_PREFIX}/api/v1`

export type Query = Readonly<Record<string, string | number | boolean | undefined>>

export class ApiError extends Error {
  /** The HTTP status, or 0 if the node did not respond. */
  readonly status: number
  /** Kafka's name of the error, such as TOPIC_AUTHORIZATION_FAILED. */
  readonly code: string

  constructor(status: number, code: string, message: string) {
    super(message)
    this.status = status
    this.code = code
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

export async function errorOf(response: Response): Promise<ApiError> {
  if (response.status === 401) unauthorized.set(unauthorized.value + 1)
  const body = (await response.json().catch(() => undefined)) as { code?: string; message?: string } | undefined
  return new ApiError(response.status, body?.code ?? '', body?.message ?? `The node responded with status ${response.status}.`)
}

interface RequestOptions {
  readonly query?: Query | undefined
  readonly body?: unknown
  readonly signal?: AbortSignal | undefined
}

export async function api<T>(
  method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE',
  path: string,
  { query, body, signal }: RequestOptions = {},
): Promise<T> {
  const response = await fetch(apiUrl(path, query), {
    method,
    signal: signal ?? null,
    headers: method === 'GET' ? {} : { 'content-type': 'application/json' },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  }).catch((error: unknown) => {
    throw signal?.aborted === true ? error : new ApiError(0, '', `The node at ${location.host} did not respond. Check that it is running.`)
  })
  if (!response.ok) throw await errorOf(response)
  return (response.status === 204 ? undefined : await response.json()) as T
}
