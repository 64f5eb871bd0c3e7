import { resultOf, type SeedResult } from '../scenario/seed-result.ts'
import { drawOptions, type TimerRunOptions } from './options.ts'
import { TimerRun } from './timer-run.ts'

/** Runs the backup timer of one cluster through its steps. */
export function runSeed(seed: number, { overrides = {} }: { readonly overrides?: Partial<TimerRunOptions> } = {}): Promise<SeedResult> {
  const options = drawOptions(seed, overrides)
  const explained = `An hourly timer creates, prunes and verifies backups, and is never suspended. The steps: ${options.steps.join(', ')}.`
  return resultOf(new TimerRun(options), { options: JSON.stringify(options), explained })
}
