import type { Millis } from '../../base/units.ts'
import type { ClientFinding } from '../../protocol/client-findings.ts'

/** A finding names at most this many partitions. */
export const findingPartitionsMax = 100

interface Occurrence extends Pick<ClientFinding, 'kind' | 'subject'> {
  readonly partition: string | null
  readonly until: Millis
}

/** Events that `health` reports for some time after they happened. */
export class RecentFindings {
  /** By kind, and then by partition or subject; oldest first. */
  private readonly byKind = new Map<string, Map<string, Occurrence>>()

  add(occurrence: Occurrence): void {
    const { kind, subject, partition } = occurrence
    const own = this.byKind.get(kind) ?? new Map<string, Occurrence>()
    this.byKind.set(kind, own)
    own.delete(partition ?? subject)
    own.set(partition ?? subject, occurrence)
    for (const oldest of own.keys()) {
      if (own.size <= findingPartitionsMax) break
      own.delete(oldest)
    }
  }

  list(now: Millis): ClientFinding[] {
    const current = [...this.byKind.values()].flatMap((it) => [...it.values()]).filter((it) => now < it.until)
    return [...Map.groupBy(current, (it) => `${it.kind} ${it.subject}`).values()].flatMap((group) => {
      const [first] = group
      return first === undefined
        ? []
        : [{ kind: first.kind, subject: first.subject, partitions: group.flatMap((it) => it.partition ?? []) }]
    })
  }
}
