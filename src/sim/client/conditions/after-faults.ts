import { runSeed as runFaults, type SeedOptions } from '../../campaign/run-seed.ts'
import type { SeedResult } from '../../scenario/seed-result.ts'
import { runSeed as runCondition } from './run-seed.ts'

/** Runs both parts of a seed: the applications under faults, and then one lasting condition. */
export async function runSeed(seed: number, { overrides = {} }: Pick<SeedOptions, 'overrides'> = {}): Promise<SeedResult> {
  const first = await runFaults(seed, { overrides: { workload: 'client', ...overrides } })
  if (first.report === null) return first
  const groupProtocol = overrides.workload === 'client-classic' ? 'classic' : 'consumer'
  const second = await runCondition(seed, { overrides: { ...overrides, groupProtocol } })
  if (second.report === null) return second
  return {
    ...first,
    timeline: `${first.timeline}\n\n${second.explained}\nOptions: ${second.options}\n\n${second.timeline}`,
    report: {
      ...first.report,
      digest: `${first.report.digest}-${second.report.digest}`,
      simulatedMs: first.report.simulatedMs + second.report.simulatedMs,
      events: first.report.events + second.report.events,
      acknowledged: first.report.acknowledged + second.report.acknowledged,
      outcomes: new Map([...first.report.outcomes, ...second.report.outcomes]),
    },
  }
}
