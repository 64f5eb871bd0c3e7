import type { ConfigLayer } from './primitives.ts'

/** The built-in values of `replica.selector.class` (KIP-392). */
export type ReplicaSelector = 'leader' | 'rack-aware'

const selectorsByClass: ReadonlyMap<string, ReplicaSelector> = new Map([
  ['org.apache.kafka.common.replica.RackAwareReplicaSelector', 'rack-aware'],
  ['org.apache.kafka.common.replica.LeaderSelector', 'leader'],
])

function selectorClassOf(staticConfig: ConfigLayer): string {
  return staticConfig.get('replica.selector.class')?.trim() ?? ''
}

/** Null if no selector is set. */
export function replicaSelectorOf(staticConfig: ConfigLayer): ReplicaSelector | null {
  return selectorsByClass.get(selectorClassOf(staticConfig)) ?? null
}

/** Returns null, or the reason why `replica.selector.class` cannot be used. */
export function replicaSelectorProblem(staticConfig: ConfigLayer): string | null {
  const name = selectorClassOf(staticConfig)
  if (name === '' || selectorsByClass.has(name)) return null
  return `is ${name}, but Java classes cannot be loaded, so consumers fetch from leaders; use ${[...selectorsByClass.keys()].join(' or ')}`
}
