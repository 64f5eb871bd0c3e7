// The process of a long run. launch.mjs starts it in the copy of a commit, with an Order as its argument.
import { writeFileSync } from 'node:fs'
import { constants, setPriority } from 'node:os'
import { compile } from '../compile.mjs'
import { tiers } from '../test-tiers.mjs'

/** Linux can share the CPU between sessions first, whatever their processes' priorities are. This process leads its own session. */
function lowerPriority() {
  setPriority(constants.priority.PRIORITY_LOW)
  try {
    writeFileSync('/proc/self/autogroup', String(constants.priority.PRIORITY_LOW))
  } catch {
    // Without autogroups, the priority of the process is enough.
  }
}

/** @type {import('./launch.mjs').Order} */
const order = JSON.parse(process.argv[2])
if (order.isBackground) lowerPriority()
Object.assign(process.env, { ODRADEK_TIER: 'full', ...tiers.full })

const end = new AbortController()
setTimeout(() => end.abort(), Math.max(0, order.deadlineMs - Date.now())).unref()
for (const event of ['disconnect', 'SIGINT', 'SIGTERM']) process.on(event, () => end.abort())
// The last results are stored even if the terminal has closed.
process.stdout.on('error', () => end.abort())

compile()
const { longRun } = await import('./run.mjs')
if (!process.connected) end.abort()
try {
  process.exitCode = await longRun(order, end.signal)
} catch (error) {
  console.error(`The long run has stopped: ${error.message}`)
  process.exitCode = 1
  end.abort()
}
process.channel?.unref()
