import { resultOf, type SeedResult } from '../../scenario/seed-result.ts'
import { drawOptions, type QueueRunOptions } from './options.ts'
import { QueueRun } from './queue-run.ts'

/** Runs one queue through its steps. */
export function runSeed(seed: number, { overrides = {} }: { readonly overrides?: Partial<QueueRunOptions> } = {}): Promise<SeedResult> {
  const options = drawOptions(seed, overrides)
  const explained = `An application sends jobs to a queue and runs them, and some of them fail. The steps: ${options.steps.join(', ')}.`
  return resultOf(new QueueRun(options), { options: JSON.stringify(options), explained })
}
