import { type Backoff, backoffMs } from '../../../base/backoff.ts'
import type { Clock, Log, Timer } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import type { ExternalChange, IgnoredZnode } from '../../external-change.ts'
import { ancestorsOf, type FoundZnode, hiddenText } from '../znodes/differences.ts'
import { refusalRemedy, type Removal, type Verdict, verdictOn } from '../znodes/foreign-writes.ts'
import { isAclTypePath } from '../znodes/kafka/acls.ts'
import { isAtOrBelow, paths, persistentPaths } from '../znodes/paths.ts'
import { type ZooKeeper, ZooKeeperError } from '../client/zookeeper.ts'
import { announcedRemovals } from './announced-removals.ts'
import type { ControllerTerm } from './controller-term.ts'
import { withRetries } from './retry.ts'
import { compareZnodes } from './znode-comparison.ts'
import { toleratingHidden } from './znode-load.ts'
import { comparedRoots, type ReadDepth, type ZnodeWatch } from './znode-watch.ts'

export interface ReconcilerDeps {
  readonly clock: Clock
  readonly log: Log
  readonly zk: ZooKeeper
  readonly term: ControllerTerm
  readonly watch: ZnodeWatch
  /** False if the servers have only standard watches. */
  readonly hasRecursiveWatches: () => boolean
  /** Resolves with null once the change is committed, or with the reason for its refusal. */
  readonly adopt: (change: ExternalChange) => Promise<string | null>
  /** The previous controller wrote no copies, so their absence is no damage. */
  readonly isUpgrade: boolean
}

/** The handling of one foreign content of a znode. */
interface Handling {
  readonly text: string | null
  readonly mayBeRequest: boolean
  /** Whether a tool has announced the znode's deletion. It gets one retry's time for that. */
  removal: Removal
  isAdopted: boolean
  problem: string | null
  failures: number
  retryAt: Millis
}

const retryBackoff: Backoff = { firstMs: 1_000, maxMs: 60_000 }
const hiddenRetryMs: Millis = 10_000
/** Small batches let the controller's own writes pass between them. */
const restoresPerBatchMax = 1_000
/** Without recursive watches all znodes are read at this interval, or at 1 ms per znode if that is longer. */
const sweepIntervalMsMin: Millis = 10_000

/**
 * Keeps the znodes and the active controller's metadata equal while other programs write to ZooKeeper. A round reads the suspected znodes,
 * and gives each difference a verdict: the controller adopts the change, restores its own content, or reports the znode.
 *
 * 1. A foreign write changes the metadata only as an ordinary request, with that request's validation and records.
 * 2. A missing or unreadable znode never removes a topic, a partition or a topic's configuration. It removes ACLs, a user or a quota
 *    only if a tool has announced the deletion.
 * 3. One round runs at a time, and none blocks the controller's own writes.
 */
export class ZnodeReconciler {
  private readonly deps: ReconcilerDeps
  private readonly handlings = new Map<string, Handling>()
  private isUpgrading: boolean
  private state: 'idle' | 'running' | 'runAgain' | 'stopped' = 'idle'
  private retryTimer: Timer | null = null
  private sweepTimer: Timer | null = null

  constructor(deps: ReconcilerDeps) {
    this.deps = deps
    this.isUpgrading = deps.isUpgrade
  }

  start(): void {
    const { term, watch } = this.deps
    watch.start(() => this.wake())
    this.trackDifferences({ isFromOlderRelease: this.isUpgrading })
    // The load has not read the requests, nor kept the versions that an adoption checks.
    const foreign = term.differences.paths().filter((it) => !isAtOrBelow(it, paths.own) && term.differences.get(it)?.text !== null)
    for (const path of [paths.admin, paths.clusterId, ...foreign]) watch.suspect(path, 'subtree')
    this.sweepLater()
  }

  stop(): void {
    this.state = 'stopped'
    this.deps.watch.stop()
    this.retryTimer?.cancel()
    this.sweepTimer?.cancel()
  }

  get ignored(): readonly IgnoredZnode[] {
    return [...this.handlings].flatMap(([path, { problem }]) =>
      problem === null || this.deps.term.differences.get(path) === undefined ? [] : { path, problem },
    )
  }

  /** Reads all znodes. Called when events may have been missed. */
  sweep(): void {
    for (const root of comparedRoots) this.deps.watch.suspect(root, 'subtree')
  }

  private sweepLater(): void {
    const { clock, term, hasRecursiveWatches } = this.deps
    if (hasRecursiveWatches()) return
    this.sweepTimer = clock.after(Math.max(sweepIntervalMsMin, term.expected.size), () => {
      this.sweep()
      this.sweepLater()
    })
  }

  private wake(): void {
    if (this.state === 'running') this.state = 'runAgain'
    if (this.state !== 'idle') return
    this.state = 'running'
    this.retryTimer?.cancel()
    void this.runRound().then((hasMore) => {
      if (this.isStopped()) return
      const again = hasMore || this.state === 'runAgain'
      this.state = 'idle'
      if (again) this.wake()
      else this.retryLater()
    })
  }

  private isStopped(): boolean {
    return this.state === 'stopped'
  }

  private retryLater(): void {
    const { clock } = this.deps
    let at = Infinity
    for (const { retryAt } of this.handlings.values()) if (retryAt > 0) at = Math.min(at, retryAt)
    if (at < Infinity) this.retryTimer = clock.after(Math.max(retryBackoff.firstMs, at - clock.mono()), () => this.wake())
  }

  /** Returns whether work is left. */
  private async runRound(): Promise<boolean> {
    const suspects = this.deps.watch.take()
    for (const path of this.duePaths()) if (this.handlings.get(path)?.text === hiddenText) suspects.set(path, 'subtree')
    if (!(await this.read(suspects)) || this.isStopped()) return false
    this.trackDifferences()
    await this.readAnnouncements()
    for (const path of this.duePaths()) {
      if (this.isStopped()) return false
      const verdict = isAtOrBelow(path, paths.own) ? null : this.verdictOn(path)
      if (verdict?.kind === 'adopt' && verdict.changes.length > 0) await this.adopt(path, verdict.changes)
    }
    if (this.isStopped()) return false
    // The adoptions have changed the metadata, so the verdicts are made again.
    const restores: string[] = []
    const damaged = new Set<string>()
    for (const path of this.duePaths()) {
      const verdict = this.verdictOn(path)
      if (verdict === null) continue
      if (verdict.kind === 'restore') damaged.add(path)
      if (verdict.kind === 'restore' || (verdict.kind === 'adopt' && verdict.changes.length === 0)) restores.push(path)
      else if (verdict.kind === 'adopt' || verdict.kind === 'wait')
        this.update(path, { retryAt: this.deps.clock.mono() + retryBackoff.firstMs })
      else this.report(path, verdict.kind === 'ignore' ? verdict.problem : null)
      // A changed ZooKeeper ACL fires no watch.
      if (this.handlings.get(path)?.text === hiddenText) this.update(path, { retryAt: this.deps.clock.mono() + hiddenRetryMs })
      if (restores.length === restoresPerBatchMax) break
    }
    if (restores.length === 0) {
      this.isUpgrading = false
      return false
    }
    return this.restore(restores, damaged)
  }

  /** Returns false if the znodes must be read again. */
  private async read(suspects: ReadonlyMap<string, ReadDepth>): Promise<boolean> {
    const { clock, zk, term, watch } = this.deps
    if (suspects.size === 0) return true
    try {
      for (const path of await compareZnodes(toleratingHidden(withRetries(clock, zk)), term, suspects)) watch.suspect(path, 'subtree')
      return true
    } catch (error) {
      if (!(error instanceof ZooKeeperError)) throw error
      for (const [path, depth] of suspects) watch.suspect(path, depth)
      return false
    }
  }

  private async readAnnouncements(): Promise<void> {
    const { clock, zk } = this.deps
    const missing = new Map<string, Handling>()
    for (const path of this.duePaths()) {
      const it = this.handlings.get(path)
      if (it?.text === null && it.mayBeRequest && it.removal === 'undecided') missing.set(path, it)
    }
    try {
      const announced = new Set(await announcedRemovals(toleratingHidden(withRetries(clock, zk)), [...missing.keys()]))
      for (const [path, it] of missing) {
        if (announced.has(path)) it.removal = 'announced'
        else if (it.retryAt > 0) it.removal = 'unannounced'
      }
    } catch (error) {
      if (!(error instanceof ZooKeeperError)) throw error
    }
  }

  private trackDifferences({ isFromOlderRelease = false } = {}): void {
    const { differences } = this.deps.term
    for (const [path, { text }] of this.handlings) if (differences.get(path)?.text !== text) this.handlings.delete(path)
    const isRemovedList = (path: string): boolean =>
      differences.get(path)?.text === null && (isAclTypePath(path) || persistentPaths.includes(path))
    for (const path of differences.paths()) {
      if (this.handlings.has(path)) continue
      const text = differences.get(path)?.text ?? null
      // No tool requests a change by removing a whole list. An older release ignored Kafka's ACL znodes, so they may be long out of date.
      const isBulkRemoval = text === null && ancestorsOf(path).some(isRemovedList)
      const mayBeRequest = !isBulkRemoval && !(isFromOlderRelease && ancestorsOf(path).some(isAclTypePath))
      this.handlings.set(path, { text, mayBeRequest, removal: 'undecided', isAdopted: false, problem: null, failures: 0, retryAt: 0 })
    }
  }

  private duePaths(): readonly string[] {
    const now = this.deps.clock.mono()
    return [...this.handlings].flatMap(([path, { retryAt }]) => (retryAt <= now && !this.deps.watch.isSuspect(path) ? path : []))
  }

  /** Null if the controller has overwritten the znode meanwhile. */
  private verdictOn(path: string): Verdict | null {
    const { term, clock } = this.deps
    const found: FoundZnode | undefined = term.differences.get(path)
    const handling = this.handlings.get(path)
    if (found === undefined || handling === undefined) return null
    const { isAdopted, mayBeRequest, removal } = handling
    const { image, expected, differences } = term
    return verdictOn(path, found, { image, expected, differences, now: clock.wall(), isAdopted, mayBeRequest, removal })
  }

  private update(path: string, changes: Partial<Handling>): void {
    Object.assign(this.handlings.get(path) ?? {}, changes)
  }

  private async adopt(path: string, changes: readonly ExternalChange[]): Promise<void> {
    const { adopt, log, term } = this.deps
    for (const change of changes) {
      const refusal = await adopt(change)
      if (this.isStopped()) return
      if (refusal !== null) return this.fail(path, `The controller refused the change: ${refusal} ${refusalRemedy(path, term.expected)}`)
    }
    this.update(path, { isAdopted: true, problem: null, failures: 0 })
    const kinds = [...new Set(changes.map((it) => it.kind))].join(', ')
    log.write('info', 'znode-adopted', `Adopted another program's write to znode ${path} (${kinds})`)
  }

  /** Returns false if ZooKeeper rejected the batch. A znode whose restore has failed is retried alone, so that it holds back no other. */
  private async restore(due: readonly string[], damaged: ReadonlySet<string>): Promise<boolean> {
    const { term, log } = this.deps
    const failures = (path: string): number => this.handlings.get(path)?.failures ?? 0
    const fresh = due.filter((it) => failures(it) === 0)
    const batch = fresh.length > 0 ? fresh : due.toSorted((a, b) => failures(a) - failures(b)).slice(0, 1)
    const outcome = await term.restore(batch)
    if (this.isStopped()) return false
    if (outcome.kind === 'dropped') return true
    if (outcome.kind === 'rejected') {
      for (const path of batch) this.fail(path, `The controller cannot restore it: ${outcome.message}.`, path === batch[0])
      for (const path of due) if (failures(path) > 0) this.update(path, { retryAt: this.handlings.get(batch[0] ?? '')?.retryAt ?? 0 })
      return false
    }
    for (const path of batch) this.handlings.delete(path)
    const [first, ...more] = batch.filter((it) => damaged.has(it) && !(this.isUpgrading && isAtOrBelow(it, paths.own))).sort()
    if (first === undefined) return true
    const message =
      `Restored znode ${first}${more.length === 0 ? '' : ` and ${more.length} more`}, which another program had changed or deleted. ` +
      "The metadata is unchanged. Make such changes with Kafka's admin API"
    log.write('warn', 'znode-restored', message)
    return true
  }

  private fail(path: string, problem: string, isLogged = true): void {
    const failures = this.handlings.get(path)?.failures ?? 0
    if (isLogged) this.report(path, problem)
    this.update(path, { problem, failures: failures + 1, retryAt: this.deps.clock.mono() + backoffMs(retryBackoff, failures) })
  }

  private report(path: string, problem: string | null): void {
    if (problem !== null && problem !== this.handlings.get(path)?.problem)
      this.deps.log.write('error', 'znode-ignored', `Ignoring znode ${path}. ${problem}`)
    this.update(path, { problem, retryAt: 0 })
  }
}
