// @tier integration
// @seconds 35
// Runs the ZooKeeper client's conformance scenarios against a real ensemble. The unit tests run the same scenarios against the model.
import { after, before, describe, test } from 'node:test'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { dist } from '../../rig/build.mjs'
import { startEnsemble, scenarioEnsemble, withoutZooKeeper } from './ensemble.mjs'

const { runScenario, scenarios } = await import(pathToFileURL(join(dist, 'sim/zookeeper/scenarios.js')).href)

describe('the client and a real ensemble', { skip: withoutZooKeeper() }, () => {
  /** @type {Awaited<ReturnType<typeof startEnsemble>>} */
  let ensemble

  before(async () => {
    ensemble = await startEnsemble()
  })
  after(() => ensemble?.remove())

  for (const scenario of scenarios) test(scenario.name, { timeout: 120_000 }, () => runScenario(scenario, scenarioEnsemble(ensemble)))
})
