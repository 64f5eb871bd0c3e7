import { resultOf, type SeedResult } from '../scenario/seed-result.ts'
import { drawOptions, type RetentionOptions } from './options.ts'
import { RetentionRun } from './retention-run.ts'

export function runSeed(seed: number, { overrides = {} }: { readonly overrides?: Partial<RetentionOptions> } = {}): Promise<SeedResult> {
  const options = drawOptions(seed, overrides)
  const explained = `Broker ${options.oddBroker} has a wrong clock or wrong settings. No record may expire early, and none may stay for long.`
  return resultOf(new RetentionRun(options), { options: JSON.stringify(options), explained })
}
