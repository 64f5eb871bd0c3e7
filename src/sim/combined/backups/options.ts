import { Prng } from '../../../base/prng.ts'
import type { Millis } from '../../../base/units.ts'

export interface BackupOptions {
  /** The longest pause between two rounds of backups. */
  readonly pauseMsMax: Millis
  /** The longest pause between two transfers. */
  readonly transferPauseMsMax: Millis
  /** The transaction protocol of the teller and of the accountant. */
  readonly isTellerVersion2: boolean
  readonly isAccountantVersion2: boolean
  /** The accountant deletes the entries that it has processed, as Kafka Streams does in a repartition topic. */
  readonly purgesEntries: boolean
  /** The rounds take these in turn. README.md describes each. */
  readonly rounds: readonly Round[]
  /** The number of backups that `prune` keeps. */
  readonly keepLast: number
  /** The number of backups before the last one that are restored. */
  readonly earlierRestores: number
  /** These are preferably the backups whose runs met a node's fault. Otherwise they are those whose cuts divide transactions. */
  readonly prefersFaults: boolean
}

export type Round = 'single' | 'interrupted' | 'twice' | 'besidePrune'

/** Uses a separate generator, so the backups do not affect the seed's other options. */
export function drawBackups(seed: number, isDense: boolean): BackupOptions {
  const prng = new Prng(seed + 61_000_019)
  return {
    pauseMsMax: isDense ? prng.pick([50, 400]) : 3_000,
    transferPauseMsMax: isDense ? prng.pick([150, 400]) : 600,
    isTellerVersion2: prng.chance(0.5),
    isAccountantVersion2: prng.chance(0.5),
    purgesEntries: prng.chance(0.4),
    rounds: Array.from({ length: 8 }, () => prng.pick<Round>(['single', 'single', 'interrupted', 'twice', 'besidePrune'])),
    keepLast: prng.between(2, 6),
    earlierRestores: isDense ? 2 : 1,
    prefersFaults: prng.chance(0.5),
  }
}
