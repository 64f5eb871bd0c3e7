import { resultOf, type SeedResult } from '../scenario/seed-result.ts'
import { CombinedRun } from './combined-run.ts'
import { type CombinedOptions, drawOptions } from './options.ts'

/** Runs one cluster with all features through its steps. */
export function runSeed(seed: number, { overrides = {} }: { readonly overrides?: Partial<CombinedOptions> } = {}): Promise<SeedResult> {
  const options = drawOptions(seed, overrides)
  const explained =
    `${options.brokers} nodes run transactions on compacted and tiered topics, groups, a share group, schemas and a mirror. ` +
    `The steps: ${options.steps.join(', ')}. The changes after the backup: ${options.changes.join(', ') || 'none'}.` +
    (options.backups === null ? '' : ' `odradek backup` runs throughout, and some of its backups are restored into new clusters.')
  return resultOf(new CombinedRun(options), { options: JSON.stringify(options), explained })
}
