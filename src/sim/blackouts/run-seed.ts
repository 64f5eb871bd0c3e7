import { resultOf, type SeedResult } from '../scenario/seed-result.ts'
import { BlackoutsRun } from './blackouts-run.ts'
import { type BlackoutsOptions, drawOptions } from './options.ts'

/** Runs one cluster through its blackouts. */
export function runSeed(seed: number, { overrides = {} }: { readonly overrides?: Partial<BlackoutsOptions> } = {}): Promise<SeedResult> {
  const options = drawOptions(seed, overrides)
  const explained = 'All nodes lose power under load, and one may have a bad disk. Every record that a replica still has must be served.'
  return resultOf(new BlackoutsRun(options), { options: JSON.stringify(options), explained })
}
