// Runs one scenario in a handler of `consume` or `work`, and prints what has happened.
//   node application.mjs CLIENT_OPTIONS consume|work SCENARIO
import { executionAsyncId } from 'node:async_hooks'
import { randomUUID } from 'node:crypto'
import { createReadStream, stat } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { promiseHooks } from 'node:v8'

const [options, kind, scenario] = process.argv.slice(2)
const steps = []
process.on('exit', () => console.log(JSON.stringify(steps)))

for (const [name, install] of Object.entries(promiseHooks))
  promiseHooks[name] = (hooks) => {
    steps.push(`promiseHooks.${name}`)
    return install(hooks)
  }

const { connect } = await import('odradek/client')
const originalEmit = Reflect.get(process, 'emit')
const client = await connect(JSON.parse(options))
const closing = Promise.withResolvers()

async function close() {
  closing.resolve()
  await client.close({ timeoutMs: 3_600_000 })
  steps.push('closed')
}

/** A shutdown listener usually stops something else first. */
async function shutDown() {
  await sleep(1)
  await close()
}

/** The handler does not await the `close()` that it causes, and runs for longer than a `close()` that does not wait for it. */
const causing = (cause) => async () => {
  cause()
  await closing.promise
  await sleep(300)
}

const scenarios = {
  unhandledRejection: causing(() => {
    process.once('unhandledRejection', () => void shutDown())
    void Promise.reject(new Error('nobody awaits this'))
  }),
  uncaughtException: causing(() => {
    process.once('uncaughtException', () => void shutDown())
    setImmediate(() => JSON.parse('{'))
  }),
  signal: causing(() => {
    process.once('SIGTERM', () => void shutDown())
    process.kill(process.pid, 'SIGTERM')
  }),
  timer: causing(() => setTimeout(() => void close(), 1)),
  nextTick: causing(() => process.nextTick(() => void close())),
  fileCallback: causing(() => stat('.', () => void close())),
  streamError: causing(() => createReadStream(randomUUID()).on('error', () => void close())),
  awaitsAtOnce: close,
  awaitsAfterTimer: shutDown,
  withoutListener: causing(() => Promise.reject(new Error('nobody awaits this'))),
  async hooks() {
    await sleep(1)
    // Only an async hook gives the continuation of a promise an id.
    if (executionAsyncId() !== 0) steps.push('async hook')
    void close()
  },
}

scenarios.rejectionBesideSignalExit = scenarios.unhandledRejection

const topic = randomUUID()
await client.send(topic, { value: 'v' })
client[kind]({ group: topic, topics: [topic] }, async () => {
  await scenarios[scenario]()
  steps.push('handled')
})
// signal-exit restores the function that it saved when it was imported.
if (scenario === 'rejectionBesideSignalExit') process.emit = originalEmit
process.once('beforeExit', () => process.emit !== originalEmit && steps.push('process.emit is still wrapped'))
