import { evaluateHealth, type Health, type Problem } from '../../admin/health/evaluate.ts'
import { readHealthState } from '../../admin/health/read-state.ts'
import type { Millis } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import { parsePartitionName } from '../../log/directory-names.ts'
import { sleep } from '../campaign/clients/client.ts'
import { checkRule } from '../violation.ts'
import { command, type RunContext } from './context.ts'

const pollMs: Millis = 500
/** The operator elects a leader by hand only after the controller has had this long to do so. */
const patienceMs: Millis = 6_000
const recoveryMsMax: Millis = 60_000
const uncleanElection = 1

/** Knows the cluster only through `health`, and applies the runbook's remedy for each cause that it names. */
export class Operator {
  private readonly context: RunContext
  private readonly count: (remedy: string) => void
  private lastFindings = ''
  private unchangedSince: Millis = 0

  constructor(context: RunContext, count: (remedy: string) => void) {
    this.context = context
    this.count = count
  }

  /** D-2: resolves when `health` has no finding. @throws Violation */
  async recover(): Promise<void> {
    const { world } = this.context
    const deadline = world.clock.mono() + recoveryMsMax
    this.lastFindings = ''
    for (let report = await this.check(); !isClear(report); report = await this.check()) {
      checkRule(
        world.clock.mono() < deadline,
        'D-2',
        () => `the remedies did not help within ${recoveryMsMax / 1000} s: ${this.lastFindings}`,
      )
      if (report !== null) await this.applyRemedies(report, world.clock.mono() - this.unchangedSince >= patienceMs)
      await sleep(world, pollMs)
    }
  }

  /** Applies the remedies once, without waiting for missing volumes. */
  async actImpatiently(): Promise<void> {
    const report = await this.check()
    if (report !== null) await this.applyRemedies(report, true)
  }

  async isHealthy(): Promise<boolean> {
    return isClear(await this.check())
  }

  /** Null if no broker responds. */
  private async check(): Promise<Health | null> {
    const { world, eventLog } = this.context
    const report = await command(this.context, 'check the health', async (client) => evaluateHealth(await readHealthState(client)))
    const findings =
      report === null
        ? 'no response'
        : findingsOf(report)
            .map((it) => `${it.kind}: ${it.message}`)
            .join(' ') || 'healthy'
    if (findings !== this.lastFindings) {
      eventLog.record('client', `health: ${findings}`)
      this.lastFindings = findings
      this.unchangedSince = world.clock.mono()
    }
    return report
  }

  private async applyRemedies(report: Health, hasWaited: boolean): Promise<void> {
    const offline = report.problems.filter((it) => it.kind === 'offline').flatMap((it) => it.partitions)
    if (offline.length > 0 && hasWaited) await this.electUncleanly(offline)
  }

  /** "A partition without a leader" */
  private async electUncleanly(names: readonly string[]): Promise<void> {
    const partitions = names.flatMap((name) => parsePartitionName(name) ?? [])
    const topicPartitions = partitions.map(({ topic, partition }) => ({ topic, partitions: [partition] }))
    this.count('manual elections')
    this.context.eventLog.record('client', `the operator elects leaders for ${names.join(', ')}`)
    await command(this.context, 'elect leaders', (client) =>
      client.toAny(apis.electLeaders, { electionType: uncleanElection, topicPartitions, timeoutMs: client.brokerTimeoutMs }),
    )
  }
}

function findingsOf({ problems, warnings }: Health): readonly Problem[] {
  return [...problems, ...warnings]
}

function isClear(report: Health | null): boolean {
  return report !== null && findingsOf(report).length === 0 && report.partitions.reassigning === 0
}
