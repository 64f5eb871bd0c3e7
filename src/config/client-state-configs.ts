import type { Millis } from '../base/units.ts'
import type { ServerValues } from './server-values.ts'

/** The kinds of state that clients create on a broker. A default limit is the heap limit in bytes, divided by `heapDivisor`. */
export const clientStates = {
  producers: { key: 'odradek.producer.state.max.entries', heapDivisor: 4096 },
  groups: { key: 'odradek.group.state.max.bytes', heapDivisor: 8 },
  transactions: { key: 'odradek.transaction.state.max.bytes', heapDivisor: 16 },
  fetchSessions: { key: 'odradek.fetch.session.max.partitions', heapDivisor: 4096 },
} as const

export type ClientState = keyof typeof clientStates

/** -1 derives the limit from the heap, and 0 means no limit. */
export type ClientStateConfigs = Readonly<Record<ClientState, number>> & { readonly producerMinIdleMs: Millis }

export function clientStateConfigsOf(values: ServerValues): ClientStateConfigs {
  return {
    producers: values.number(clientStates.producers.key),
    producerMinIdleMs: values.number('odradek.producer.state.min.idle.ms'),
    groups: values.number(clientStates.groups.key),
    transactions: values.number(clientStates.transactions.key),
    fetchSessions: values.number(clientStates.fetchSessions.key),
  }
}

export function clientStateLimit(configs: ClientStateConfigs, state: ClientState, heapBytes: number): number {
  const configured = configs[state]
  if (configured === 0) return Infinity
  return configured > 0 ? configured : defaultClientStateLimit(state, heapBytes)
}

export function defaultClientStateLimit(state: ClientState, heapBytes: number): number {
  return Math.floor(heapBytes / clientStates[state].heapDivisor)
}
