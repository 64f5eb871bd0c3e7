import { messageOf } from '../../base/log-text.ts'
import type { Millis } from '../../base/units.ts'
import { Violation } from '../violation.ts'
import { type BugSwitches, noBugs } from './bug-switches.ts'
import type { Member } from './clients/member.ts'
import { Faults, recoverAfterMs } from './faults.ts'
import { FinalChecker } from './final-checker.ts'
import { drawOptions, type GroupsOptions } from './options.ts'
import { World } from './world.ts'

/** The time that G-6 allows beyond the rebalance and session timeouts. */
const stabilizeMarginMs: Millis = 2_000
/** A client gives up on a lost join or sync this long after its rebalance timeout. Only then has the last fault ended. */
const joinTimeoutMarginMs: Millis = 1_000
/** Time for in-flight requests to finish after the clients stop committing. */
const quietMs: Millis = 1_000
/** Poll interval while waiting for a member's process to exit. */
const restartMs: Millis = 5
const traceLinesMax = 70

export interface GroupsRun {
  /** A hash of all events. */
  readonly digest: number
  readonly events: number
  readonly simulatedMs: Millis
  readonly counts: ReadonlyMap<string, number>
}

/**
 * Runs one seed: a fault phase, recovery, and the final checks.
 * @throws Error with the violation, the trace and the command that reproduces it.
 */
export function simulateGroups(seed: number, bugs: BugSwitches = noBugs, options: GroupsOptions = drawOptions(seed)): GroupsRun {
  const world = new World(seed, options, bugs)
  try {
    run(world)
    const { digest, events, now } = world.scheduler
    return { digest, events, simulatedMs: now, counts: world.counts }
  } catch (error) {
    throw errorWithTrace(seed, world, error)
  }
}

function run(world: World): void {
  const { scheduler, options } = world
  const faults = new Faults(world)
  const checker = new FinalChecker(world)
  const nothing = (): void => {}
  faults.start()
  scheduler.runUntil(options.faultsMs, nothing)
  faults.end()
  scheduler.runUntil(scheduler.now + recoverAfterMs, nothing)
  faults.recover()
  const joinTimeoutMs = options.rebalanceTimeoutMs + options.initialRebalanceDelayMs + joinTimeoutMarginMs
  const stableWithin = options.rebalanceTimeoutMs + options.sessionTimeoutMs + stabilizeMarginMs
  scheduler.runUntil(scheduler.now + joinTimeoutMs + stableWithin, nothing)
  checker.checkStable()
  const before = checker.epochs()
  restartStatics(world)
  scheduler.runUntil(scheduler.now + options.sessionTimeoutMs + options.rebalanceTimeoutMs, nothing)
  checker.checkEpochsUnchanged(before)
  checker.checkStable()
  world.isQuiet = true
  scheduler.runUntil(scheduler.now + quietMs, nothing)
  checker.checkReplay()
  world.history.check()
}

/**
 * Restarts static members within their sessions, with only their instance ids. Consumer-protocol members leave temporarily first, because
 * their instance id cannot be taken over otherwise.
 */
function restartStatics(world: World): void {
  const { scheduler, options } = world
  for (const member of world.members) {
    if (member.instanceId === null || !member.isActive) continue
    const { consumer, classic } = world.logOf(member.groupId).copy.shadow
    const isClassicInConsumerGroup = member.protocol === 'classic' && consumer.has(member.groupId)
    const isInherited = world.checker.isInherited(member.groupId, classic.get(member.groupId)?.generation ?? -1)
    if (isClassicInConsumerGroup || isInherited) continue
    scheduler.trace(`${member.name} is restarted`)
    if (member.protocol === 'classic') member.crash()
    else member.leave(true)
    scheduler.after(scheduler.between(0.1, 0.3) * options.sessionTimeoutMs, () => startWhenGone(world, member))
  }
}

function startWhenGone(world: World, member: Member): void {
  if (member.link.actor.isUp) world.scheduler.after(restartMs, () => startWhenGone(world, member))
  else member.start()
}

function errorWithTrace(seed: number, world: World, error: unknown): Error {
  const { scheduler, options } = world
  const what = messageOf(error)
  const lines = [
    `seed ${seed} at ${scheduler.now.toFixed(0)} ms: ${what}`,
    JSON.stringify(options),
    scheduler.traceTail(traceLinesMax, () => true),
    ...world.members.map((member) => `  ${member.describe()}`),
    `reproduce with: npm run sim -- --only groups --from ${seed} --seeds 1`,
  ]
  const traced = new Error(lines.join('\n'), { cause: error })
  return traced
}

/** The violated rule, or the name of any other error. */
export function violatedRule(traced: unknown): string {
  const cause = traced instanceof Error ? traced.cause : undefined
  if (cause instanceof Violation) return cause.rule
  return cause instanceof Error ? cause.name : 'nothing'
}
