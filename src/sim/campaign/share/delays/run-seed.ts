import { resultOf, type SeedResult } from '../../../scenario/seed-result.ts'
import { DelayRun } from './delay-run.ts'
import { type DelayRunOptions, drawOptions } from './options.ts'

/** Runs one queue with delayed jobs through its steps. */
export function runSeed(seed: number, { overrides = {} }: { readonly overrides?: Partial<DelayRunOptions> } = {}): Promise<SeedResult> {
  const options = drawOptions(seed, overrides)
  const explained = `An application sends delayed jobs to a queue and runs them. The steps: ${options.steps.join(', ')}.`
  return resultOf(new DelayRun(options), { options: JSON.stringify(options), explained })
}
