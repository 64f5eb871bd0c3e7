import { assert } from '../../base/assert.ts'
import type { Offset } from '../../base/units.ts'
import { VoterSet } from './voters.ts'

export interface VotersRecord {
  readonly offset: Offset
  readonly voters: VoterSet
}

/** The offset of the voter set in the checkpoint that `storage format` writes. The first leader copies that set into the log. */
export const bootstrapOffset = -1

const noVoters = new VoterSet([])

/**
 * The voter sets of the snapshot and the log (KIP-853). The latest is in effect whether or not it is committed, so the history changes
 * together with the log. Before the first VotersRecord the static voters apply, and `kraft.version` is 0.
 */
export class VoterSetHistory {
  private readonly staticVoters: VoterSet
  private records: VotersRecord[] = []

  constructor(staticVoters: VoterSet | null, records: readonly VotersRecord[]) {
    this.staticVoters = staticVoters ?? noVoters
    for (const record of records) this.append(record)
  }

  /** Empty on a node that has no static voters and has not fetched a VotersRecord yet. */
  get latest(): VoterSet {
    return this.records.at(-1)?.voters ?? this.staticVoters
  }

  /** The set that the latest VotersRecord replaced. */
  get previous(): VoterSet {
    return this.records.at(-2)?.voters ?? this.staticVoters
  }

  get kraftVersion(): number {
    return this.records.length > 0 ? 1 : 0
  }

  /** Whether the voter set is known only from the bootstrap checkpoint. */
  get isBootstrap(): boolean {
    return this.records.at(-1)?.offset === bootstrapOffset
  }

  isCommitted(highWatermark: Offset): boolean {
    return (this.records.at(-1)?.offset ?? bootstrapOffset) < highWatermark
  }

  /** The last VotersRecord below `endOffset`. */
  recordBefore(endOffset: Offset): VotersRecord | null {
    return this.records.findLast((record) => record.offset < endOffset) ?? null
  }

  append(record: VotersRecord): void {
    assert(record.voters.voters.length > 0, 'a VotersRecord has voters')
    assert(record.offset > (this.records.at(-1)?.offset ?? -Infinity), 'voter sets are in log order')
    this.records.push(record)
  }

  truncate(endOffset: Offset): void {
    this.records = this.records.filter((record) => record.offset < endOffset)
  }

  /** A fetched snapshot replaces the log. `voters` is null if it has no VotersRecord. */
  replaceWith(endOffset: Offset, voters: VoterSet | null): void {
    this.records = []
    if (voters !== null) this.append({ offset: endOffset - 1, voters })
  }

  /** Drops the sets that were replaced before the new log start. */
  deletePrefix(startOffset: Offset): void {
    const keptFrom = this.recordBefore(startOffset)?.offset ?? bootstrapOffset
    this.records = this.records.filter((record) => record.offset >= keptFrom)
  }
}
