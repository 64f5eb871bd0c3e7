// The application of kcat. Each call of a producer is one process, whose exit status is the acknowledgement.
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { spawnBound } from '../../../rig/processes.mjs'
import { plan, runRoles } from './roles.mjs'

const kcat = (...args) => spawnBound(['kcat', '-b', plan.bootstrap, ...args], { stdio: ['pipe', 'pipe', 'inherit'] })

async function send(messages) {
  const child = kcat('-P', '-t', plan.produced, '-K', '=', '-X', 'acks=all')
  child.stdin.on('error', () => {})
  child.stdin.end(messages.map(({ key, value }) => (key === undefined ? `${value}\n` : `${key}=${value}\n`)).join(''))
  const [status] = await once(child, 'close')
  if (status !== 0) throw new Error(`kcat exited with status ${status}`)
}

runRoles({
  openProducer: async () => send,
  async consume(onRecord) {
    const { stdout } = kcat('-u', '-q', '-X', 'auto.offset.reset=earliest', '-G', plan.group, plan.input)
    for await (const value of createInterface({ input: stdout })) onRecord({ value })
  },
})
