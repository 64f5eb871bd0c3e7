import { resultOf, type SeedResult } from '../scenario/seed-result.ts'
import { drawOptions, type RestoresOptions } from './options.ts'
import { RestoresRun } from './restores-run.ts'

/** Runs one cluster through its restores, missing volumes and power losses. */
export function runSeed(seed: number, { overrides = {} }: { readonly overrides?: Partial<RestoresOptions> } = {}): Promise<SeedResult> {
  const options = drawOptions(seed, overrides)
  const explained = 'Disks or metadata return to an older state. An operator applies the remedies that health names, and reads all records.'
  return resultOf(new RestoresRun(options), { options: JSON.stringify(options), explained })
}
