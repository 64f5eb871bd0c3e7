// Worker process that runs the simulations against one mutant, and sends the result to its parent.
//   node worker.mjs MUTATED CLEAN '[{"simulation": …, "overrides": …, "seeds": …}]'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'

const [mutated, clean, detectors] = process.argv.slice(2)
const load = async (path) => (await import(pathToFileURL(resolve(path)).href)).detect

/** The first seed that kills the mutant; null if none does. */
async function first(detect) {
  let tried = 0
  for (const { simulation, overrides = {}, seeds, from = 1 } of JSON.parse(detectors)) {
    for (let seed = from; seed < from + seeds; seed += 1) {
      tried += 1
      process.send({ type: 'trying', simulation, overrides, seed })
      const finding = await detect(simulation, seed, overrides)
      if (finding !== null) return { simulation, overrides, seed, tried, ...finding }
    }
  }
  return null
}

// Unhandled rejections are reported to the parent too. The cluster simulation has its own handler.
let uncaught = null
process.on('unhandledRejection', (error) => (uncaught ??= error))

// Exit when the parent is gone.
process.on('disconnect', () => process.exit(0))

const found = await first(await load(mutated))
// The unmodified product must pass the same seed. Otherwise the failure is not caused by the mutant.
const alsoClean = found === null ? null : await (await load(clean))(found.simulation, found.seed, found.overrides)
process.send({ type: 'done', found, alsoClean, uncaught: uncaught === null ? null : String(uncaught) })
process.disconnect()
