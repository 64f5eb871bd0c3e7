import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { api, type ApiError, apiUrl, type Query, toApiError } from './api.ts'
import { connection, onEvent } from './events.ts'

/** Pause between two requests for one resource, so that a burst of events causes few requests. */
const MIN_INTERVAL_MS = 100

export interface Data<T> {
  /** The latest response for this path. It stays while a refresh or another query is loading, and when the node fails to respond. */
  readonly data?: T | undefined
  readonly error?: ApiError | undefined
  reload(): void
}

interface DataOptions {
  readonly query?: Query
  /** Names of events that outdate the data. */
  readonly refreshOn?: readonly string[]
  readonly everyMs?: number | undefined
}

/** Loads a resource and keeps it current, with at most one request in flight. An undefined path loads nothing. */
export function useData<T>(path: string | undefined, { query, refreshOn = [], everyMs }: DataOptions = {}): Data<T> {
  const [state, setState] = useState<{ path?: string; data?: T | undefined; error?: ApiError }>({})
  const reload = useRef(() => {})

  useLayoutEffect(() => {
    if (path === undefined) return undefined
    const abort = new AbortController()
    const { signal } = abort
    let loading = false
    let outdated = false
    const load = async () => {
      loading = true
      while (outdated && !signal.aborted) {
        outdated = false
        try {
          const data = await api<T>('GET', path, { query, signal })
          if (!signal.aborted) setState({ path, data })
        } catch (thrown) {
          const error = toApiError(thrown)
          const transient = error.status === 0 || error.status === 429 || error.status >= 500
          if (!signal.aborted) setState((old) => ({ path, error, data: transient && old.path === path ? old.data : undefined }))
        }
        await new Promise((resolve) => setTimeout(resolve, MIN_INTERVAL_MS))
      }
      loading = false
    }
    const refresh = () => {
      outdated = true
      if (!loading) void load()
    }
    reload.current = refresh
    refresh()
    const subscriptions = refreshOn.map((name) => onEvent(name, refresh))
    // Events are not repeated after a reconnection.
    subscriptions.push(connection.subscribe(() => connection.value === 'open' && refresh()))
    const timer = everyMs === undefined ? undefined : setInterval(() => document.hidden || loading || refresh(), everyMs)
    return () => {
      abort.abort()
      clearInterval(timer)
      for (const unsubscribe of subscriptions) unsubscribe()
    }
  }, [path === undefined ? undefined : apiUrl(path, query), refreshOn.join(), everyMs])

  return { ...(state.path === path ? { data: state.data, error: state.error } : {}), reload: () => reload.current() }
}
