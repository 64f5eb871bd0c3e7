import { resultOf, type SeedResult } from '../campaign/run-seed.ts'
import { drawOptions, type TieringOptions } from './options.ts'
import { TieringRun } from './tiering-run.ts'

/** Runs one cluster with tiered storage to completion. */
export function runSeed(seed: number, { overrides = {} }: { readonly overrides?: Partial<TieringOptions> } = {}): Promise<SeedResult> {
  const options = drawOptions(seed, overrides)
  const explained = 'A cluster tiers a transactional topic to a faulty store. A new cluster is then restored from the bucket.'
  return resultOf(seed, new TieringRun(options), { options: JSON.stringify(options), explained })
}
