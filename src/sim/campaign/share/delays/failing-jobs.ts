import { assert } from '../../../../base/assert.ts'
import type { Millis, Timestamp } from '../../../../base/units.ts'
import type { DeadJob } from '../../../../admin/queues/list-dead-jobs.ts'
import { AcknowledgeType } from '../../../../coordinators/share/partition/types.ts'
import { checkRule } from '../../../violation.ts'
import type { DelayContext } from './application.ts'
import { lockDurationMs } from './options.ts'
import type { PlainDelivery } from './plain-consumer.ts'

const backoffMs: Millis = 600_000
const attempts = 3
/** The back-off outlasts a run's monotonic time, so a failed job returns only through the timer topic. */
export const failingQueue = { partitions: 1, attempts, lockDurationMs, backoffMs, maxBackoffMs: backoffMs }

interface FailingJob {
  /** The job fails in its first deliveries, up to this count. */
  readonly failures: number
  /** The first failure is an expired lock. */
  readonly hangs: boolean
  readonly runs: (PlainDelivery & { readonly at: Timestamp })[]
}

/** The model of jobs that fail on a plain share consumer, and that their leader copies. Its methods throw Violation. */
export class FailingJobs {
  readonly jobs = new Map<string, FailingJob>()
  /** The queue's leader was killed in the first round, perhaps between a copy and the completion of its original. */
  hasLostLeader = false
  private readonly context: DelayContext

  constructor(context: DelayContext) {
    this.context = context
    for (const failures of [1, 2, attempts, attempts])
      this.jobs.set(`mail ${this.jobs.size} (${failures} failures)`, { failures, hangs: context.prng.chance(0.15), runs: [] })
  }

  readonly onDelivery = (delivery: PlainDelivery): number | null => {
    const { clock, eventLog } = this.context
    const { value, offset, deliveryCount } = delivery
    const job = this.jobs.get(value)
    assert(job !== undefined, `the application has sent "${value}"`)
    const { runs, failures, hangs } = job
    const [first] = runs
    const describe = (text: string) => () => `${value} ${text}: ${JSON.stringify(runs)}`
    eventLog.record('client', `the plain consumer gets ${value} at ${offset}, delivery ${deliveryCount}`, true)
    runs.push({ ...delivery, at: clock.wall() })
    const isDue = deliveryCount === 1 || runs.some((it) => it.deliveryCount === deliveryCount - 1 && it.at + backoffMs <= clock.wall())
    const repeats = runs.filter((it) => it.deliveryCount === deliveryCount).length - 1
    checkRule(isDue && deliveryCount <= attempts, 'Q-16', describe('skips a back-off or an attempt'))
    checkRule(deliveryCount > 1 || offset === (first?.offset ?? offset), 'Q-16', describe('has a copy without its attempts'))
    checkRule(repeats <= (this.hasLostLeader ? 1 : 0), 'Q-16', describe('repeats an attempt'))
    if (deliveryCount > failures) return AcknowledgeType.ACCEPT
    return hangs && deliveryCount === 1 ? null : AcknowledgeType.RELEASE
  }

  /** The jobs that need this delivery, and have not had it. */
  lacking(deliveryCount: number): string[] {
    const lacks = ({ failures, runs }: FailingJob) => deliveryCount <= failures + 1 && runs.every((it) => it.deliveryCount < deliveryCount)
    return [...this.jobs].filter(([, job]) => lacks(job)).map(([name]) => `${name} lacks delivery ${deliveryCount}`)
  }

  checkDead(dead: readonly DeadJob[]): void {
    const expected = [...this.jobs].filter(([, it]) => it.failures === attempts).map(([name]) => `${name} after ${attempts} attempts`)
    const found = [...new Set(dead.map((it) => `${it.value} after ${it.attempts} attempts`))].sort()
    checkRule(found.join() === expected.join(), 'Q-16', () => `the dead jobs are: ${found.join(', ')}`)
  }
}
