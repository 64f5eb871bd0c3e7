// Computes rebalance plans in a worker thread, because a plan for 10,000 partitions would block the broker's event loop for too long.
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { AdminError } from '../../../network/client/admin-error.ts'
import type { Plan } from '../../../controller/state/balancer/planner.ts'
import type { PlannerInput, PlannerOutput } from './planner-thread.ts'

/** Plans that run or wait in one process. Each holds a copy of the cluster's state. */
const plansPendingMax = 4

let pending = 0
let last: Promise<unknown> = Promise.resolve()

/** Runs one plan at a time. Aborting ends the thread. */
export async function planInWorker(input: PlannerInput, signal: AbortSignal, heapBytes: number): Promise<Plan> {
  if (pending >= plansPendingMax)
    throw new AdminError('THROTTLING_QUOTA_EXCEEDED', `This node is already computing ${plansPendingMax} plans. Try again later.`)
  pending += 1
  const result = last.then(() => run(input, signal, heapBytes)).finally(() => (pending -= 1))
  last = result.then(
    () => {},
    () => {},
  )
  return result
}

async function run(workerData: PlannerInput, signal: AbortSignal, heapBytes: number): Promise<Plan> {
  const cancelled = new AdminError('CANCELLED', 'The operation was cancelled.')
  if (signal.aborted) throw cancelled
  const resourceLimits = { maxOldGenerationSizeMb: heapBytes / 2 ** 20 }
  const worker = new Worker(new URL('./planner-thread.js', import.meta.url), { workerData, resourceLimits, execArgv: [] })
  try {
    const [output] = (await once(worker, 'message', { signal })) as [PlannerOutput]
    if ('plan' in output) return output.plan
    throw new AdminError(output.code, output.message)
  } catch (error) {
    throw signal.aborted ? cancelled : error
  } finally {
    // An error event without a listener would stop the process.
    await worker.on('error', () => {}).terminate()
  }
}
