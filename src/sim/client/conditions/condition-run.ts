import { Prng } from '../../../base/prng.ts'
import { Digest } from '../../scenario/digest.ts'
import type { EventLog } from '../../scenario/event-log.ts'
import type { RunReport } from '../../scenario/run-tracker.ts'
import type { GroupProtocol } from '../options.ts'
import { drawBacklog, runBacklog } from './backlog.ts'
import { ConditionContext } from './context.ts'
import { drawIdle, runIdle } from './idle.ts'
import { drawLookups, runLookups } from './lookups.ts'
import { drawReusedAddress, runReusedAddress } from './reused-address.ts'
import { drawStall, runStall } from './stall.ts'

/** Consecutive seeds take these in turn, so that a few seeds cover every kind. */
const draws = [drawBacklog, drawIdle, drawReusedAddress, drawBacklog, drawLookups, drawIdle, drawBacklog, drawStall] as const

export type Condition = ReturnType<(typeof draws)[number]>

export function drawCondition(seed: number): Condition {
  return (draws[seed % draws.length] ?? drawBacklog)(new Prng(seed + 53_000_071))
}

/** One lasting condition, in a new cluster. */
export class ConditionRun {
  readonly eventLog: EventLog
  private readonly seed: number
  private readonly condition: Condition
  private readonly context: ConditionContext

  constructor(seed: number, quorum: 'kraft' | 'zookeeper', groupProtocol: GroupProtocol, condition: Condition) {
    this.seed = seed
    this.condition = condition
    this.context = new ConditionContext(seed, quorum, groupProtocol)
    this.eventLog = this.context.eventLog
  }

  get description(): { readonly options: string; readonly explained: string } {
    return { options: JSON.stringify(this.condition), explained: `Clients meet the condition "${this.condition.kind}" in a new cluster.` }
  }

  /** @throws Violation */
  async run(): Promise<RunReport> {
    const { context, condition, seed } = this
    const { clock, network, journal } = context
    const digest = new Digest()
    network.onDelivered = (from, to, bytes) => digest.add(clock.mono(), `${from}>${to}`, bytes)
    if (condition.kind === 'backlog') await runBacklog(context, condition)
    else if (condition.kind === 'stall') await runStall(context, condition)
    else if (condition.kind === 'idle') await runIdle(context, condition)
    else if (condition.kind === 'lookups') await runLookups(context, condition)
    else await runReusedAddress(context, condition)
    return {
      seed,
      digest: digest.text,
      simulatedMs: clock.mono(),
      events: clock.events,
      faults: new Map(),
      outcomes: new Map([[`runs of "${condition.kind}"`, 1]]),
      acknowledged: journal.sent.length,
      commits: 0,
      moves: 0,
      operations: 0,
      healedMs: 0,
    }
  }

  onUncaught(error: unknown): void {
    this.context.uncaught ??= error instanceof Error ? error : new Error(String(error))
  }
}
