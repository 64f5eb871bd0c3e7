import { test } from 'node:test'
import { drive, simulatedEnsemble } from '../../../sim/zookeeper/simulate.ts'
import { runScenario, scenarios } from '../../../sim/zookeeper/scenarios.ts'

for (const scenario of scenarios) {
  test(`with the model: ${scenario.name}`, async () => {
    const { clock, ensemble } = simulatedEnsemble(7)
    await drive(
      clock,
      ensemble.serve().then(() => runScenario(scenario, ensemble)),
    )
  })
}
