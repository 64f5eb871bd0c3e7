import type { NodeId } from '../../base/units.ts'

/**
 * - `blocker`: an Odradek node would not start, data would be unreadable, or the next restart would stop clients.
 * - `warning`: the migration works, but clients or operators lose something.
 * - `unchecked`: the check could not inspect something, which may hide a blocker.
 * - `note`: a difference that rarely needs action.
 */
export const levels = ['blocker', 'warning', 'unchecked', 'note'] as const

export interface MigrationFinding {
  readonly level: (typeof levels)[number]
  /** A stable name for scripts. */
  readonly code: string
  /** Empty if the finding is about the whole cluster. */
  readonly nodeIds: readonly NodeId[]
  /** All affected keys, features, topics or partitions. The message may abbreviate them. */
  readonly subjects: readonly string[]
  readonly message: string
  readonly remedy: string
}

export function finding(
  level: MigrationFinding['level'],
  code: string,
  subjects: readonly string[],
  message: string,
  remedy: string,
): MigrationFinding {
  return { level, code, nodeIds: [], subjects, message, remedy }
}

/** Merges findings that differ only in their node, and orders them by level. */
export function merged(findings: readonly MigrationFinding[]): MigrationFinding[] {
  const all = [...Map.groupBy(findings, (it) => JSON.stringify({ ...it, nodeIds: [] })).values()].flatMap((same) =>
    same.slice(0, 1).map((it) => ({ ...it, nodeIds: [...new Set(same.flatMap(({ nodeIds }) => nodeIds))].sort((a, b) => a - b) })),
  )
  return levels.flatMap((level) => all.filter((it) => it.level === level))
}
