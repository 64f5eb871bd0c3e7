import type { Millis, Uuid } from '../../base/units.ts'
import { checkRule } from '../violation.ts'
import type { Medium } from './media.ts'
import type { StoredLog } from './stored-records.ts'

export interface AcknowledgedRecord {
  /** Unique in the run. */
  readonly value: string
  /** As `topic-0`. */
  readonly partition: string
  readonly offset: number
  readonly at: Millis
}

/** The values that a consumer has read. */
export interface ReadRecords {
  readonly byPartition: ReadonlyMap<string, ReadonlySet<string>>
  /** From the topics into which the operator has read set-aside data. */
  readonly recovered: ReadonlySet<string>
}

const recordsListedMax = 5

/**
 * D-1: every acknowledged record is readable, unless its topic was deleted on request or a fault destroyed its last copy.
 *
 * The checker reads all media immediately before and after each destructive step, and no node runs in between. It excuses only the records
 * that this step removed, and only until a copy appears again. A record that a node drops is never excused.
 */
export class RecordChecker {
  readonly acknowledged: AcknowledgedRecord[] = []
  private readonly media: readonly Medium[]
  private readonly destroyed = new Set<string>()
  private readonly deleted = new Set<string>()
  /** By value: the topic in which the record was first seen, and its locations when it was last seen. */
  private readonly topicIds = new Map<string, Uuid>()
  private readonly lastSeen = new Map<string, string>()
  private readonly now: () => Millis

  constructor(media: readonly Medium[], now: () => Millis) {
    this.media = media
    this.now = now
  }

  get destroyedCount(): number {
    return this.acknowledged.filter((it) => this.destroyed.has(it.value)).length
  }

  /** Call before the request is sent, while no record is in flight. The deletion counts even if the request fails, because it may have taken effect. */
  onDeleting(topicId: Uuid): void {
    this.scan()
    for (const [value, id] of this.topicIds) if (id === topicId) this.deleted.add(value)
  }

  /** Runs a synchronous step of a fault. */
  destroying(step: () => void): void {
    const before = this.scan()
    step()
    const after = this.scan()
    for (const value of before.keys()) if (!after.has(value)) this.destroyed.add(value)
  }

  /** Returns the locations of each stored value. */
  scan(): ReadonlyMap<string, readonly string[]> {
    const found = new Map<string, string[]>()
    for (const log of this.media.flatMap((it) => it.storedLogs())) this.addLog(log, found)
    for (const [value, locations] of found) {
      this.destroyed.delete(value)
      this.lastSeen.set(value, `at ${seconds(this.now())} in ${locations.join(', ')}`)
    }
    return found
  }

  private addLog({ location, topicId, values }: StoredLog, found: Map<string, string[]>): void {
    for (const value of values) {
      found.getOrInsert(value, []).push(location)
      if (topicId !== null && !this.topicIds.has(value)) this.topicIds.set(value, topicId)
    }
  }

  /** The records that should have been read, and were not. */
  missingFrom({ byPartition, recovered }: ReadRecords): readonly AcknowledgedRecord[] {
    this.scan()
    return this.acknowledged.filter(({ value, partition }) => {
      if (this.destroyed.has(value) || this.deleted.has(value)) return false
      return byPartition.get(partition)?.has(value) !== true && !recovered.has(value)
    })
  }

  /** @throws Violation */
  checkNoneMissing(missing: readonly AcknowledgedRecord[]): void {
    checkRule(missing.length === 0, 'D-1', () => {
      const lines = missing.slice(0, recordsListedMax).map(({ value, partition, offset, at }) => {
        const seen = this.lastSeen.get(value)
        return `${value}, acknowledged at ${seconds(at)} as offset ${offset} of ${partition}: ${seen === undefined ? 'never seen on a disk' : `last seen ${seen}`}`
      })
      return `health passes at ${seconds(this.now())}, but ${missing.length} acknowledged records are neither readable nor set aside:\n  ${lines.join('\n  ')}`
    })
  }
}

function seconds(time: Millis): string {
  return `${(time / 1000).toFixed(3)} s`
}
