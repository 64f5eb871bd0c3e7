// The page's one event stream. It is closed while the tab is hidden, because a browser opens at most six connections to a host.
import { useEffect, useRef } from 'preact/hooks'
import { apiUrl } from './api.ts'
import { Store, useStore } from './store.ts'

const RECONNECT_MS = 1000
/** The node sends a heartbeat every second. A paused node or a network partition leaves the connection open, but silent. */
const SILENCE_MS = 4000

export const connection = new Store<'connecting' | 'open' | 'lost'>('connecting')
export const failedAttempts = new Store(0)
const listeners = new Map<string, Set<(data: unknown) => void>>()
let source: EventSource | undefined

function dispatch(event: MessageEvent<string>): void {
  const data: unknown = JSON.parse(event.data)
  for (const listener of listeners.get(event.type) ?? []) listener(data)
}

/** Keeps the stream open until the returned function is called. */
export function openEvents(): () => void {
  let timer: number | undefined
  const close = () => {
    clearTimeout(timer)
    source?.close()
    source = undefined
  }
  const open = () => {
    close()
    if (connection.value === 'open') connection.set('connecting')
    if (document.hidden) return
    source = new EventSource(apiUrl('/events'))
    for (const name of listeners.keys()) source.addEventListener(name, dispatch)
    source.addEventListener('open', () => connection.set('open'))
    source.addEventListener('heartbeat', expectHeartbeat)
    source.addEventListener('error', reconnect)
    expectHeartbeat()
  }
  const expectHeartbeat = () => {
    clearTimeout(timer)
    timer = window.setTimeout(reconnect, SILENCE_MS)
  }
  // EventSource itself does not reconnect after an error status.
  const reconnect = () => {
    close()
    timer = window.setTimeout(open, RECONNECT_MS)
    connection.set('lost')
    failedAttempts.set(failedAttempts.value + 1)
  }
  open()
  document.addEventListener('visibilitychange', open)
  return () => {
    document.removeEventListener('visibilitychange', open)
    close()
    connection.set('connecting')
  }
}

export function onEvent(name: string, listener: (data: unknown) => void): () => void {
  const named = listeners.get(name) ?? new Set()
  listeners.set(name, named.add(listener))
  source?.addEventListener(name, dispatch)
  return () => named.delete(listener)
}

export function useEvent<T>(name: string, listener: (data: T) => void): void {
  const latest = useRef(listener)
  latest.current = listener
  useEffect(() => onEvent(name, (data) => latest.current(data as T)), [name])
}

export const useConnected = (): boolean => useStore(connection) !== 'lost'
