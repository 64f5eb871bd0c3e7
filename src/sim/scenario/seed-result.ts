import { Violation } from '../violation.ts'
import type { RunReport, RunTracker } from './run-tracker.ts'

export interface Scenario {
  readonly tracker: RunTracker
  /** @throws Violation */
  run(): Promise<RunReport>
  /** Replaces the default, which fails the run. */
  onUncaught?(error: unknown): void
}

export interface SeedFailure {
  readonly seed: number
  /** The violated invariant. */
  readonly rule: string
  readonly message: string
  readonly options: string
  /** The last major events. */
  readonly eventLog: string
  /** All events. */
  readonly timeline: string
}

export interface SeedResult {
  /** Null if the run failed. */
  readonly report: RunReport | null
  readonly failure: SeedFailure | null
  readonly options: string
  /** A description of the run for a new reader. */
  readonly explained: string
  readonly timeline: string
}

/** An unhandled rejection in the simulated code fails the seed. */
export async function resultOf(scenario: Scenario, description: Pick<SeedResult, 'options' | 'explained'>): Promise<SeedResult> {
  const { tracker } = scenario
  const { seed } = tracker
  const onUncaught = scenario.onUncaught?.bind(scenario) ?? tracker.fail
  process.on('unhandledRejection', onUncaught)
  try {
    const report = await scenario.run()
    return { report, failure: null, ...description, timeline: tracker.eventLog.timeline() }
  } catch (error) {
    const rule = error instanceof Violation ? error.rule : 'error'
    const message = error instanceof Violation ? error.message : error instanceof Error ? (error.stack ?? error.message) : String(error)
    const eventLog = tracker.eventLog.brief()
    const timeline = tracker.eventLog.timeline()
    return { report: null, failure: { seed, rule, message, options: description.options, eventLog, timeline }, ...description, timeline }
  } finally {
    process.off('unhandledRejection', onUncaught)
  }
}

/** Formats a failure report. */
export function describeFailure({ seed, rule, message, options, eventLog }: SeedFailure): string {
  return `seed ${seed} violates ${rule}\n${message}\n\nOptions: ${options}\n\nEvents:\n${eventLog}\n`
}
