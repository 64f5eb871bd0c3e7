// The advice that `odradek backup` prints after a result.
import { abbreviated } from '../../admin/abbreviated.ts'
import { topicSelector } from '../../admin/backup/selection.ts'
import type { VerifyReport } from '../../admin/backup/verify.ts'

/** `excluded` holds the topics that the entries of `exclude` have left out. */
export function exclusionNotes(exclude: readonly string[] | undefined, excluded: readonly string[]): string[] {
  const warnings = topicSelector({ exclude }, excluded).unmatched.exclude.map(
    (it) => `Warning: --exclude '${it}' leaves out no topic. It takes one name, or a regular expression such as 'logs-.*' or 'a|b'.`,
  )
  return excluded.length > 0 ? [`Excluded: ${abbreviated(excluded)}.`, ...warnings] : warnings
}

export function damageAdvice({ backups, unreadable, superseded }: VerifyReport): string {
  const needsNoCopy = new Set([...superseded, ...unreadable.map((it) => it.id)])
  const next = backups.every((it) => it.isIntact || needsNoCopy.has(it.id))
    ? 'A later backup does not need the damaged objects. This check fails until "prune" deletes the damaged backups, by age or by id.'
    : 'Take a new backup now: it copies the affected partitions again.'
  return `${next} To restore a damaged backup, pass --skip-damaged or --exclude.`
}
