// The application of a count: node client.mjs LIBRARY BOOTSTRAP consumer|worker
import { subscribe } from 'node:diagnostics_channel'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { countOperation } from './turns.cjs'

const [library, bootstrapServers, role] = process.argv.slice(2)
const { connect, json, topic } = await import(library)
const client = await connect({ bootstrapServers })
const jobsPerCall = 100
const unfinishedJobsMax = 1000
/** Jobs are counted when a whole round has completed, so a window contains all work of its jobs, and none of others. */
const jobsPerRound = 4000
/** The client starts few calls at once, and doubles that limit in each 100 ms. The first jobs are slow, so that it has its final value. */
const slowJobs = { count: 700, durationMs: 50 }

/** One collection more or less would show in a window. This interval is shorter than V8's own. */
const jobsPerCollection = 1000

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc')

const roles = {
  consumer: () => client.consume({ group: 'load', topics: ['load'] }, async () => countOperation()).ready,

  /** The load of bench/queues.mjs. */
  async worker() {
    const queue = topic('load', { value: json() })
    let sent = 0
    let completed = 0
    const keepSending = () => {
      const roundEnd = completed - (completed % jobsPerRound) + jobsPerRound
      for (; sent + jobsPerCall <= Math.min(roundEnd, completed + unfinishedJobsMax); sent += jobsPerCall) {
        const jobs = Array.from({ length: jobsPerCall }, (_, index) => ({ value: { id: sent + index, text: 'x'.repeat(100) } }))
        void client.send(queue, jobs)
      }
    }
    subscribe('odradek:client', ({ type, outcome, confirmed }) => {
      if (type !== 'job-settled' || outcome !== 'completed' || !confirmed) return
      completed += 1
      if (completed % jobsPerRound === 0) for (let left = jobsPerRound; left > 0; left -= 1) countOperation()
      // Between two rounds, no job would survive the collection.
      if (completed % jobsPerCollection === jobsPerCollection / 2) collectGarbage({ type: 'minor' })
      if (completed % jobsPerCall === 0) queueMicrotask(keepSending)
    })
    const handler = async () => {
      if (completed < slowJobs.count) await new Promise((resolve) => setTimeout(resolve, slowJobs.durationMs))
    }
    await client.work({ group: queue.name, topics: [queue], concurrency: 100 }, handler).ready
    keepSending()
  },
}

await roles[role]()
