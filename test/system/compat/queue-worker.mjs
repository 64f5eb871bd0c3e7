// A worker of odradek/client for ../../rig/command-process.mjs. As in ShareWorkers.java, a job's value lists the result of each attempt,
// such as "RELEASE,ACCEPT"; the last one repeats. After the command "hang", handlers never end.
import { subscribe } from 'node:diagnostics_channel'
import { createInterface } from 'node:readline'
import { connect, RejectJob } from 'odradek/client'

const [bootstrapServers, queue] = process.argv.slice(2)
const print = (message) => process.stdout.write(`${JSON.stringify(message)}\n`)
/** Microseconds on the machine's monotonic clock, which Java's System.nanoTime reads too. */
const now = () => Number(process.hrtime.bigint() / 1000n)
let hangs = false

subscribe('odradek:client', ({ type, partition, offset, outcome, confirmed }) => {
  if (type === 'job-settled' && outcome === 'completed' && confirmed) print({ event: 'confirmed', partition, offset, committedAt: now() })
})

const client = await connect({ bootstrapServers })
client.work(queue, { concurrency: 5 }, async ({ partition, offset, attempt, value }) => {
  const plan = String(value).split(',')
  const type = hangs ? 'HANG' : plan[Math.min(attempt, plan.length) - 1]
  print({ event: 'run', partition, offset, count: attempt, type, polledAt: now() })
  if (type === 'HANG') await new Promise(() => {})
  if (type === 'REJECT') throw new RejectJob('the plan rejects the job')
  if (type === 'RELEASE') throw new Error('the plan fails this attempt')
})

for await (const line of createInterface({ input: process.stdin })) {
  const { id, do: command } = JSON.parse(line)
  hangs = command === 'hang'
  print({ id })
}
await client.close()
