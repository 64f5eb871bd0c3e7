import type { ConfigLayer } from './primitives.ts'

export const CORDONED_LOG_DIRS = 'cordoned.log.dirs'
const allDirectories = '*'

/** Splits a value of `cordoned.log.dirs`. */
export function cordonedEntries(value: string | null | undefined): readonly string[] {
  const text = value?.trim() ?? ''
  return text === '' ? [] : text.split(',').map((entry) => entry.trim())
}

/**
 * The entries of `logDirs` that accept no new replicas (KIP-1066). `broker` is the merged broker configuration. A dynamic value can outlive
 * a directory, so entries that are not in `logDirs` are ignored.
 */
export function cordonedLogDirsOf(broker: ConfigLayer, logDirs: readonly string[]): readonly string[] {
  const entries = cordonedEntries(broker.get(CORDONED_LOG_DIRS))
  return entries.includes(allDirectories) ? logDirs : logDirs.filter((path) => entries.includes(path))
}

/** Returns null, or the reason why the value is invalid (KafkaConfig.validateCordonedLogDirs). The text follows the key's name. */
export function cordonedLogDirsProblem(value: string | null | undefined, logDirs: readonly string[]): string | null {
  const entries = new Set(cordonedEntries(value))
  if (entries.has(allDirectories)) return entries.size === 1 ? null : 'must not contain other values when it is set to *'
  const missing = [...entries].filter((path) => !logDirs.includes(path))
  if (missing.length === 0) return null
  return `must list only entries of log.dirs or log.dir (${logDirs.join(', ')}). Missing entries: ${missing.join(', ')}`
}
