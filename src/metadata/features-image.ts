import { METADATA_VERSION_MIN } from './metadata-version.ts'
import { newRecord } from './new-record.ts'
import type { MetadataRecord } from './record-types.ts'
import type { FeatureLevelRecord } from './records/cluster.ts'
import { KRAFT_VERSION, METADATA_VERSION } from './supported-features.ts'

/** The cluster's finalized feature levels. */
export class FeaturesImage {
  private readonly levels = new Map<string, number>()

  /** Levels by feature name, including `metadata.version`. Features at level 0 are omitted. */
  get finalized(): ReadonlyMap<string, number> {
    return this.levels
  }

  level(name: string): number {
    return this.levels.get(name) ?? 0
  }

  /** `METADATA_VERSION_MIN` until the log sets a level. */
  get metadataVersion(): number {
    return this.levels.get(METADATA_VERSION) ?? METADATA_VERSION_MIN
  }

  /** Whether the log has set `metadata.version`. */
  get isBootstrapped(): boolean {
    return this.levels.has(METADATA_VERSION)
  }

  /** Skips `kraft.version`, as Kafka does. Some of its releases wrote such a record, but only the quorum's control records count. */
  set(record: FeatureLevelRecord): void {
    if (record.name === KRAFT_VERSION) return
    if (record.featureLevel === 0) this.levels.delete(record.name)
    else this.levels.set(record.name, record.featureLevel)
  }

  /** Emits `metadata.version` first, because a reader needs it to interpret the other records. */
  *toRecords(metadataVersion: number): Iterable<MetadataRecord> {
    const names = [...this.levels.keys()].sort((a, b) => Number(b === METADATA_VERSION) - Number(a === METADATA_VERSION))
    for (const name of names) yield newRecord('featureLevel', metadataVersion, { name, featureLevel: this.level(name) })
  }
}
