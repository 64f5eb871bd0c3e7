// The default of `min.insync.replicas` depends on the partition (decision 0203). Eligible leader replicas need a stored cluster-wide value,
// because the controller and all leaders must agree. A second key marks that value as the default, so that it counts as not set. Kafka and
// earlier releases ignore the mark, and use 2 for every partition.
import type { ConfigLayer } from './primitives.ts'

export const MIN_ISR = 'min.insync.replicas'
/** A cluster default that only the controller writes: `default` or `operator`. It is missing if an earlier release stored the value. */
export const minIsrOriginKey = 'odradek.min.isr.origin'

/** The default replication factor, if the cluster has that many hosts. */
export const safeReplicationFactor = 3
export const safeMinIsr = 2

/** With two replicas, a minimum of 2 would stop writes in every restart. */
export function defaultMinIsr(replicationFactor: number): number {
  return replicationFactor >= safeReplicationFactor ? safeMinIsr : 1
}

/** Kafka's controller changes the value without the mark. */
export function storesDefaultMinIsr(clusterDefaults: ConfigLayer): boolean {
  return clusterDefaults.get(minIsrOriginKey) === 'default' && clusterDefaults.get(MIN_ISR) === String(safeMinIsr)
}

/** `layer` is the cluster defaults themselves, or a node's file, which they override. */
export function withoutDefaultMinIsr(layer: ConfigLayer, clusterDefaults: ConfigLayer): ConfigLayer {
  return storesDefaultMinIsr(clusterDefaults) ? new Map([...layer].filter(([name]) => name !== MIN_ISR)) : layer
}
