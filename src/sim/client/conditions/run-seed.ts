import { resultOf, type SeedResult } from '../../campaign/run-seed.ts'
import { type Condition, ConditionRun, drawCondition } from './condition-run.ts'

export interface ConditionOverrides {
  readonly quorum?: 'kraft' | 'zookeeper'
  readonly condition?: Condition
}

/** Runs only the condition of a seed. */
export function runSeed(seed: number, { overrides = {} }: { readonly overrides?: ConditionOverrides } = {}): Promise<SeedResult> {
  const run = new ConditionRun(seed, overrides.quorum ?? 'kraft', overrides.condition ?? drawCondition(seed))
  return resultOf(seed, run, run.description)
}
