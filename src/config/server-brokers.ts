// The value of `odradek.server.brokers`: a number, or one broker for each log directory.
import type { ConfigLayer } from './primitives.ts'

export const serverBrokersKey = 'odradek.server.brokers'
export const perDirectory = 'per-directory'

/** A dedicated controller ignores the mode, so that it can share the cluster's settings. */
export function isPerDirectory(settings: ConfigLayer): boolean {
  return settings.get(serverBrokersKey)?.trim() === perDirectory && settings.get('process.roles')?.trim() !== 'controller'
}

export function brokerCountOf(settings: ConfigLayer): number {
  if (!isPerDirectory(settings)) return Number(settings.get(serverBrokersKey)) || 1
  const paths = settings.get('log.dirs') || settings.get('log.dir') || ''
  return (
    new Set(
      paths
        .split(',')
        .map((it) => it.trim())
        .filter((it) => it !== ''),
    ).size || 1
  )
}
