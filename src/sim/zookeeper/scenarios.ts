import type { Ensemble } from './scenario-context.ts'
import { ScenarioContext } from './scenario-context.ts'
import { failureScenarios } from './failure-scenarios.ts'
import { requestScenarios } from './request-scenarios.ts'
import { sessionScenarios } from './session-scenarios.ts'
import { watchScenarios } from './watch-scenarios.ts'

/** A test of the client against an ensemble. It runs unchanged against the model and a real ensemble. */
export interface Scenario {
  /** The test name. */
  readonly name: string
  run(context: ScenarioContext): Promise<void>
}

export const scenarios: readonly Scenario[] = [...requestScenarios, ...watchScenarios, ...sessionScenarios, ...failureScenarios]

export async function runScenario(scenario: Scenario, ensemble: Ensemble): Promise<void> {
  const context = new ScenarioContext(ensemble, `/scenarios/${scenarios.indexOf(scenario)}`)
  try {
    await scenario.run(context)
  } finally {
    await context.end()
  }
}
