import { Prng } from '../../base/prng.ts'
import type { Millis } from '../../base/units.ts'
import { type Ensemble, ScenarioContext } from './scenario-context.ts'
import { WorkloadHistory } from './workload-history.ts'
import { sharedParent, registers, Worker } from './worker.ts'

export interface WorkloadOptions {
  readonly seed: number
  readonly workers: number
  /** The number of steps per worker. */
  readonly steps: number
  /** Injects a server fault, in addition to the connection faults. Called repeatedly until the workload ends. */
  readonly disturb?: (prng: Prng) => Promise<void>
  readonly onContext?: (context: ScenarioContext) => void
  /** Ends all server faults. */
  readonly heal?: () => Promise<void>
}

export interface WorkloadResult {
  readonly problems: readonly string[]
  readonly done: number
  readonly lost: number
  readonly refused: number
  readonly expired: number
}

/** Runs clients against shared znodes while their connections break, then checks the history. */
export async function runWorkload(ensemble: Ensemble, options: WorkloadOptions): Promise<WorkloadResult> {
  const prng = new Prng(options.seed)
  const history = new WorkloadHistory()
  const context = new ScenarioContext(ensemble, `/work-${options.seed}`)
  options.onContext?.(context)
  try {
    const creator = context.client()
    for (const path of [...registers, sharedParent]) await creator.zk.create(path, Buffer.from(`first ${path}`), 'persistent')
    const workers = Array.from({ length: options.workers }, (_, at) => new Worker(context, history, new Prng(prng.uint32()), `w${at}`))
    const work = { isDone: false }
    const working = Promise.all(workers.map((it) => it.work(options.steps))).then(() => (work.isDone = true))
    const breaking = Promise.all([breakLinks(context, workers, prng, work), disturb(options, prng, work)])
    await Promise.all([working, breaking])
    await options.heal?.()
    for (const { network } of workers.map((it) => it.client)) network.heal()
    await checkFinalValues(workers, history)
    return resultOf(history, workers)
  } finally {
    await context.end()
  }
}

async function checkFinalValues(workers: readonly Worker[], history: WorkloadHistory): Promise<void> {
  const ends = await Promise.all(workers.map(async (it) => (await it.finish()).join(' ')))
  if (new Set(ends).size > 1) history.problems.push(`the workers read different final values: ${ends.join(' | ')}`)
}

function resultOf(history: WorkloadHistory, workers: readonly Worker[]): WorkloadResult {
  const count = (outcome: string): number => history.operations.filter((it) => it.outcome === outcome).length
  const expired = workers.reduce((sum, it) => sum + it.sessions - 1, 0)
  return { problems: history.check(), done: count('ok'), lost: count('lost'), refused: count('refused'), expired }
}

async function disturb(options: WorkloadOptions, prng: Prng, work: { readonly isDone: boolean }): Promise<void> {
  while (options.disturb !== undefined && !work.isDone) await options.disturb(prng)
}

async function breakLinks(
  context: ScenarioContext,
  workers: readonly Worker[],
  prng: Prng,
  work: { readonly isDone: boolean },
): Promise<void> {
  while (!work.isDone) {
    await context.wait(prng.between(1, 300))
    const { network } = prng.pick(workers).client
    const silenceMs: Millis = context.sessionTimeoutMs * prng.fraction() * 2
    const kind = prng.below(4)
    if (kind === 0) network.drop()
    else if (kind === 1) network.hold()
    else network.silence()
    if (kind === 0) continue
    await context.wait(kind === 3 ? silenceMs : silenceMs / 2)
    network.heal()
    if (prng.chance(0.3)) network.drop()
  }
  for (const { client } of workers) client.network.heal()
}
