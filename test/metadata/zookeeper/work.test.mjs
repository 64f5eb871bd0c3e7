// @tier integration, full
// @seconds 18
// Several clients run a random workload on a real ensemble while their connections break and servers are killed or paused. The simulation's
// checker verifies their history.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { setTimeout as sleep } from 'node:timers/promises'
import { dist } from '../../rig/build.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { startEnsemble, scenarioEnsemble, withoutZooKeeper } from './ensemble.mjs'

const { runWorkload } = await import(pathToFileURL(join(dist, 'sim/zookeeper/workload.js')).href)

describe('a random workload on a real ensemble', { skip: withoutZooKeeper() }, () => {
  /** @type {Awaited<ReturnType<typeof startEnsemble>>} */
  let ensemble

  before(async () => {
    ensemble = await startEnsemble()
  })
  after(() => ensemble?.remove())

  /** Kills one server, or pauses it, and brings it back. */
  const disturb = async (prng) => {
    await sleep(prng.between(200, 1_500))
    const at = prng.below(3)
    const isKill = prng.chance(0.5)
    if (isKill) await ensemble.kill(at)
    else ensemble.pause(at)
    await sleep(prng.between(100, 3_000))
    if (isKill) ensemble.launch(at)
    else ensemble.resume(at)
    await sleep(500)
  }

  /** Whether the faults affected the clients. A fault goes unnoticed if no client has a request pending on that server. */
  const wasAffected = (result) => result.done > 50 && result.lost + result.expired > 0

  for (const seed of runsAllVariants ? [1, 2] : [1]) {
    test(
      `seed ${seed}: registers are linearizable, sessions keep their order, and watch events precede later reads`,
      { timeout: 300_000 },
      async () => {
        const heal = () => ensemble.serve()
        const results = []
        for (let at = seed; !results.some(wasAffected) && results.length < 4; at += 2) {
          const result = await runWorkload(scenarioEnsemble(ensemble), { seed: at, workers: 3, steps: 30, disturb, heal })
          assert.deepEqual(result.problems, [], `seed ${at}`)
          results.push(result)
        }
        assert.ok(results.some(wasAffected), `no run was affected by the faults: ${JSON.stringify(results)}`)
        process.stdout.write(`    ${JSON.stringify(results)}\n`)
      },
    )
  }
})
