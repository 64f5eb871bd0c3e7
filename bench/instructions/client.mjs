// The application of a count: node client.mjs LIBRARY BOOTSTRAP consumer|worker
import { subscribe } from 'node:diagnostics_channel'
import { countOperation } from './turns.cjs'

const [library, bootstrapServers, role] = process.argv.slice(2)
const { connect, json, topic } = await import(library)
const client = await connect({ bootstrapServers })
const jobsPerCall = 100
const unfinishedJobsMax = 1000

const roles = {
  consumer: () => client.consume({ group: 'load', topics: ['load'] }, async () => countOperation()).ready,

  /** The load of bench/queues.mjs. */
  async worker() {
    const queue = topic('load', { value: json() })
    let sent = 0
    let completed = 0
    const keepSending = () => {
      for (; sent - completed + jobsPerCall <= unfinishedJobsMax; sent += jobsPerCall) {
        const jobs = Array.from({ length: jobsPerCall }, (_, index) => ({ value: { id: sent + index, text: 'x'.repeat(100) } }))
        void client.send(queue, jobs)
      }
    }
    subscribe('odradek:client', ({ type, outcome, confirmed }) => {
      if (type !== 'job-settled' || outcome !== 'completed' || !confirmed) return
      countOperation()
      completed += 1
      if (completed % jobsPerCall === 0) queueMicrotask(keepSending)
    })
    await client.work({ group: queue.name, topics: [queue], concurrency: 100 }, async () => {}).ready
    keepSending()
  },
}

await roles[role]()
