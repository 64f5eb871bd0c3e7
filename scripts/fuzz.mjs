// npm run fuzz: mutates the requests and responses of every API version, and record batches, and checks that the decoders handle them.
//   npm run fuzz -- --minutes 10 --seed 7      (defaults: one minute, and a seed derived from the clock)
// A failure reports its seed and iteration. The same seed fails at the same iteration again.
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { optionsOf } from './lib/options.mjs'
import { root } from './lib/paths.mjs'
import { prepare } from './prepare.mjs'

const roundMs = 10_000
const values = optionsOf({ minutes: { type: 'string', default: '1' }, seed: { type: 'string' } })
const minutes = Number(values.minutes)
const firstSeed = values.seed === undefined ? Date.now() % 1_000_000 : Number(values.seed)
if (!(minutes > 0) || !Number.isSafeInteger(firstSeed) || firstSeed < 0) {
  process.stderr.write('usage: npm run fuzz -- [--minutes N] [--seed N]   (minutes must be positive; the seed is a non-negative integer)\n')
  process.exit(64)
}
if (process.env.ODRADEK_DIST === undefined) prepare()
const { runFuzz } = await import(
  pathToFileURL(join(resolve(process.env.ODRADEK_DIST ?? join(root, 'dist')), 'sim', 'wire', 'fuzz.js')).href
)

const end = performance.now() + minutes * 60_000
let total = 0
for (let seed = firstSeed; performance.now() < end; seed += 1) {
  try {
    const { iterations, malformed, read, slowestMs } = runFuzz({ seed, untilMs: Math.min(end, performance.now() + roundMs) })
    total += iterations
    const left = Math.max(0, (end - performance.now()) / 1000)
    process.stdout.write(
      `seed ${seed}: ${iterations} inputs, ${read} decoded, ${malformed} malformed, slowest ${slowestMs.toFixed(1)} ms; ${left.toFixed(0)} s left\n`,
    )
  } catch (error) {
    process.stdout.write(`${error instanceof Error ? error.message : String(error)}\nTo reproduce: npm run fuzz -- --seed ${seed}\n`)
    process.exit(1)
  }
}
process.stdout.write(`${total} inputs, no failures\n`)
