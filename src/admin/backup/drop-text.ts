// The words in which all commands describe a drop.
import { shellQuoted } from '../../base/shell-quoted.ts'
import { partitionName } from '../../base/units.ts'
import { abbreviated } from '../abbreviated.ts'
import { dropsByTopic } from './drop-list.ts'
import type { StoredDrop } from './manifest.ts'

const events: ReadonlyMap<string, string> = new Map([
  ['gone', 'was deleted'],
  ['recreated', 'may have been deleted and created again'],
  ['records', 'lost records that had not expired'],
  ['truncated', 'was truncated'],
  ['retention', 'got a shorter retention'],
  ['policy', 'became compacted, or a queue'],
])

export function dropText({ name, kind, foundIn, holderId, ranges = [] }: StoredDrop): string {
  const offsets = ranges.map((it) => `${it.start} to ${it.end - 1} of ${partitionName(name, it.partition)}`)
  const held = offsets.length === 0 ? 'its earlier records' : `offsets ${abbreviated(offsets)}`
  return `Topic ${name} ${events.get(kind) ?? 'lost records'} before backup ${foundIn}. Backup ${holderId} has ${held}.`
}

/** One text for each topic and kind, with the newest of its drops. */
export function dropSummaries(drops: readonly StoredDrop[]): { readonly drop: StoredDrop; readonly text: string }[] {
  return dropsByTopic(drops).flatMap((all) => {
    const [drop, ...earlier] = all.toReversed()
    if (drop === undefined) return []
    if (earlier.length === 0) return { drop, text: dropText(drop) }
    const text = `${dropText(drop)} Its earlier drops are in ${abbreviated(earlier.map((it) => it.holderId))}.`
    const advice = ` If an application trims the topic, pass --trimmed=${drop.name} to "odradek backup create".`
    return { drop, text: drop.kind === 'records' ? text + advice : text }
  })
}

export function restoreCommand(url: string, name: string, backupId: string, newName: string): string {
  const rename = newName === name ? '' : ` --rename ${name}=${newName}`
  return `odradek backup restore ${shellQuoted(name)} --from ${shellQuoted(url)} --id ${backupId}${rename}`
}

/** Completes the command that restores a drop. A shortened retention would delete the records again, by their age or by size. */
export function dropCommand({ kind }: StoredDrop, command: string): string {
  return kind === 'retention' ? `${command} -c retention.ms=-1 -c retention.bytes=-1` : command
}
