// Helm releases and manifests of 0.8.0 store their choice as `odradek.durability.default`. A cluster that has chosen `replication` keeps it.
import { longMax } from './config-key.ts'

export const FLUSH_INTERVAL = 'log.flush.interval.messages'
export const formerDurabilityKey = 'odradek.durability.default'

/** Replaces the former key in `layer`. Returns the warning about it, or null if the layer does not have it. */
export function migrateDurabilityChoice(layer: Map<string, string>): string | null {
  const choice = layer.get(formerDurabilityKey)?.trim()
  if (choice === undefined) return null
  layer.delete(formerDurabilityKey)
  if (choice !== 'replication' || layer.has(FLUSH_INTERVAL))
    return `has no effect: ${FLUSH_INTERVAL} decides, and is 1 by default. Remove it`
  layer.set(FLUSH_INTERVAL, String(longMax))
  return `is read as ${FLUSH_INTERVAL}=${longMax}. Write that line instead`
}
