import { resultOf, type SeedResult } from '../scenario/seed-result.ts'
import { HistoriesRun } from './histories/histories-run.ts'
import { drawHistoriesOptions, type HistoriesOptions } from './histories/options.ts'
import { drawOptions, type TieringOptions } from './options.ts'
import { TieringRun } from './tiering-run.ts'

/** Runs one seed to completion. Every third seed has a rollback, a copy or lost disks, and `overrides.event` selects one. */
export function runSeed(
  seed: number,
  { overrides = {} }: { readonly overrides?: Partial<TieringOptions & HistoriesOptions> } = {},
): Promise<SeedResult> {
  if (overrides.event !== undefined || (seed % 3 === 2 && overrides.nodeFaults === undefined && overrides.storeFaults === undefined)) {
    const drawn = drawHistoriesOptions(seed, overrides)
    const explained = 'A tiered cluster is rolled back or copied, or loses its disks or metadata. Each history must keep its own records.'
    return resultOf(new HistoriesRun(drawn), { options: JSON.stringify(drawn), explained })
  }
  const options = drawOptions(seed, overrides)
  const explained = 'A cluster tiers a transactional topic to a faulty store. A new cluster is then restored from the bucket.'
  return resultOf(new TieringRun(options), { options: JSON.stringify(options), explained })
}
