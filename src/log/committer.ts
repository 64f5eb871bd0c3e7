import { assert } from '../base/assert.ts'
import { DiskError, type Ports, type Timer } from '../base/ports.ts'
import { sharedRuns } from './shared-runs.ts'
import { TurnoverMap } from '../base/turnover-map.ts'
import { type Millis, NEVER, type Offset } from '../base/units.ts'
import type { Journal } from './journal/types.ts'

/** As many as a directory has threads for fsyncs. The other logs wait here, so they can use a journal that starts meanwhile. */
const flushesMax = 32
const deadlineCheckMs: Millis = 250
/** A commit may end this long after its deadline. With the check and one last commit, it makes the 2 s that `flush.ms` is allowed. */
const graceMs: Millis = 1_000
/** The assumed share of the disk's time for one log's own flush, until flushes have been measured. */
const initialFlushCostMs: Millis = 20
/** The estimate rises at once, and falls by this fraction of the difference with each flush. */
const flushCostDecay = 0.02

/** A copy of a log's uncommitted bytes in the journal's open group. */
export interface JournalEntry {
  /** The same object for all entries of one group. See `Journal.append`. */
  readonly isDurable: Promise<boolean>
  /** Throws DiskError if the log was closed or has failed meanwhile. */
  end(isDurable: boolean): void
}

export interface CommittableLog {
  readonly name: string
  readonly logEndOffset: Offset
  readonly flushedOffset: Offset
  /** The bytes of the active segment that are not durable. */
  readonly uncommittedBytes: number
  /** The active segment's marker is durable, and so is everything before that segment. */
  readonly isMarked: boolean
  /** Returns whether the active segment has a marker, which the next flush makes durable. Throws DiskError. */
  tryCreateMarker(journal: Journal): boolean
  /** Null if the journal refuses the entry. Throws DiskError. */
  beginEntry(journal: Journal): JournalEntry | null
  flush(scope: 'segments' | 'marker'): Promise<void>
}

class Commit {
  readonly log: CommittableLog
  readonly done: Promise<void>
  resolve: () => void = () => undefined
  reject: (error: unknown) => void = () => undefined
  /** An acknowledgement waits for it. */
  isAwaited = false
  /** The earliest deadline of its records. Set when it starts. */
  deadline: Millis = NEVER
  /** False once the journal has refused it, or its marker was flushed, so that it ends after at most two flushes. */
  mayAwaitGroup = true

  constructor(log: CommittableLog) {
    this.log = log
    this.done = new Promise((resolve, reject) => {
      this.resolve = resolve
      this.reject = reject
    })
  }
}

/**
 * Makes the logs of one log directory durable (decision 0189). A commit covers everything that was appended before it starts.
 *
 *   deadline --it is near, or `commit` is called-->    waiting
 *   waiting  --the log is marked, and its bytes fit--> in a group: one fsync of the journal for all such logs
 *   waiting  --only the marker is missing-->           flushing the marker, and then in a group
 *   waiting  --otherwise, or the journal refuses-->    flushing its segments
 *
 * Invariants:
 * 1. A log has at most one running and one waiting commit, so the entries of a segment are contiguous.
 * 2. One group is written at a time. It waits for no flush of a log.
 * 3. Flushes start in the order of their commits.
 */
export class Committer {
  /** Fsyncs the log directory itself, once for all logs that ask at the same time. Rejects with DiskError. */
  readonly syncDirectory: () => Promise<void>
  /** Contains an unexpected error of a commit that a deadline has started. Returns the delay before the next attempt. */
  onDeadlineError = (_log: CommittableLog, error: unknown): Millis => {
    throw error
  }
  private readonly ports: Pick<Ports, 'clock' | 'disk'>
  private readonly journal: Journal
  private readonly waiting = new TurnoverMap<CommittableLog, Commit>()
  private readonly running = new TurnoverMap<CommittableLog, Commit>()
  private groupQueue: Commit[] = []
  private readonly flushQueue: Commit[] = []
  private isWritingGroup = false
  private runningFlushes = 0
  private isScheduled = false
  /** For each log with records that no running commit covers, the earliest deadline of those records. */
  private readonly deadlines = new Map<CommittableLog, Millis>()
  /** The logs with a deadline that will need a flush of their own, and have no waiting commit. */
  private readonly comingFlushes = new Set<CommittableLog>()
  private flushCostMs = initialFlushCostMs
  private timer: Timer | null = null

  constructor(ports: Pick<Ports, 'clock' | 'disk'>, directory: string, journal: Journal) {
    this.ports = ports
    this.journal = journal
    this.syncDirectory = sharedRuns(() => ports.disk.syncDirectory(directory))
  }

  /** Starts at the end of the event-loop iteration at the earliest. Rejects with DiskError. */
  commit(log: CommittableLog): Promise<void> {
    const commit = this.waiting.get(log) ?? this.request(log)
    commit.isAwaited = true
    return commit.done
  }

  /** Commits the log's records within `delayMs`. Returns false if the disk is too far behind for that: their acknowledgement must wait. */
  commitWithin(log: CommittableLog, delayMs: Millis): boolean {
    const { clock } = this.ports
    const now = clock.mono()
    const deadline = Math.min(this.deadlines.get(log) ?? NEVER, now + delayMs)
    this.deadlines.set(log, deadline)
    this.timer ??= clock.after(deadlineCheckMs, this.checkDeadlines)
    if (now > Math.min(deadline, this.running.get(log)?.deadline ?? NEVER) + graceMs) return false
    if (this.fitsJournal(log) && !this.comingFlushes.has(log)) return true
    if (!this.waiting.has(log)) this.comingFlushes.add(log)
    if (this.backlogMs <= delayMs + graceMs) return true
    // The records that are already acknowledged go first.
    for (const it of this.comingFlushes) this.requestInBackground(it)
    return false
  }

  /** Call this when a log is closed. */
  cancelDeadline(log: CommittableLog): void {
    this.deadlines.delete(log)
    this.comingFlushes.delete(log)
    if (this.deadlines.size > 0) return
    this.timer?.cancel()
    this.timer = null
  }

  private get backlog(): number {
    return this.comingFlushes.size + this.flushQueue.length + this.runningFlushes
  }

  private get backlogMs(): Millis {
    return this.backlog * this.flushCostMs
  }

  private readonly checkDeadlines = (): void => {
    const { clock } = this.ports
    for (const log of this.deadlines.keys()) if (log.flushedOffset >= log.logEndOffset) this.deadlines.delete(log)
    this.timer = this.deadlines.size === 0 ? null : clock.after(deadlineCheckMs, this.checkDeadlines)
    const logs = [...this.deadlines].filter(([log]) => !this.waiting.has(log))
    this.comingFlushes.clear()
    let { freeBytes } = this.journal
    for (const [log] of logs) {
      if (this.fitsJournal(log) && log.uncommittedBytes <= freeBytes) freeBytes -= log.uncommittedBytes
      else this.comingFlushes.add(log)
    }
    this.journal.onBacklog(this.backlog)
    const now = clock.mono()
    const { backlogMs } = this
    for (const [log, deadline] of logs) if (deadline <= now + (this.comingFlushes.has(log) ? backlogMs : 0)) this.requestInBackground(log)
  }

  private requestInBackground(log: CommittableLog): void {
    this.request(log).done.catch((error: unknown) => {
      // After a DiskError, the log directory reports its own failure, or the log was closed.
      if (!(error instanceof DiskError)) this.commitWithin(log, this.onDeadlineError(log, error))
    })
  }

  private request(log: CommittableLog): Commit {
    assert(!this.waiting.has(log), 'a log has one waiting commit')
    const commit = new Commit(log)
    this.waiting.set(log, commit)
    this.comingFlushes.delete(log)
    if (!this.running.has(log)) this.enqueue(commit)
    return commit
  }

  private fitsJournal(log: CommittableLog): boolean {
    return log.isMarked && this.journal.accepts(log.uncommittedBytes)
  }

  private enqueue(commit: Commit, queue = this.fitsJournal(commit.log) ? this.groupQueue : this.flushQueue): void {
    queue.push(commit)
    this.schedule()
  }

  private schedule(): void {
    if (this.isScheduled || !(this.canStartFlush || this.canStartGroup)) return
    this.isScheduled = true
    this.ports.clock.endOfIteration(this.startWork)
  }

  private get canStartFlush(): boolean {
    return this.flushQueue.length > 0 && this.runningFlushes < flushesMax
  }

  private get canStartGroup(): boolean {
    return this.groupQueue.length > 0 && !this.isWritingGroup
  }

  private readonly startWork = (): void => {
    this.isScheduled = false
    if (this.canStartFlush) this.journal.onBacklog(this.backlog)
    for (const commit of this.flushQueue.splice(0, flushesMax - this.runningFlushes)) {
      if (commit.mayAwaitGroup && this.fitsJournal(commit.log)) this.enqueue(commit)
      else void this.flush(commit)
    }
    if (this.canStartGroup) void this.writeGroup()
  }

  private start(commit: Commit): void {
    const { log } = commit
    if (this.waiting.get(log) !== commit) return
    assert(!this.running.has(log), 'a log has one running commit')
    this.waiting.delete(log)
    this.running.set(log, commit)
    commit.deadline = this.deadlines.get(log) ?? NEVER
    this.deadlines.delete(log)
  }

  private end(commit: Commit, error: unknown = null): void {
    this.running.delete(commit.log)
    if (error === null) commit.resolve()
    else commit.reject(error)
    const next = this.waiting.get(commit.log)
    if (next !== undefined) this.enqueue(next)
  }

  private async writeGroup(): Promise<void> {
    this.isWritingGroup = true
    const group = this.takeGroup()
    let isDurable = false
    let failure: unknown = null
    try {
      isDurable = (await group[0]?.entry.isDurable) === true
    } catch (error) {
      failure = error
    }
    this.isWritingGroup = false
    for (const { commit, entry } of group) {
      try {
        entry.end(isDurable)
        if (isDurable || failure !== null) this.end(commit, failure)
        else this.onRefused(commit)
      } catch (error) {
        this.end(commit, error)
      }
    }
    this.schedule()
  }

  /** The commits that do not fit stay for the next group. */
  private takeGroup(): readonly { readonly commit: Commit; readonly entry: JournalEntry }[] {
    const { groupQueue: queue, journal } = this
    const group = []
    this.groupQueue = []
    for (const commit of queue) {
      const { log } = commit
      if (!this.fitsJournal(log)) this.flushQueue.push(commit)
      else if (group.length > 0 && !journal.fitsGroup(log.uncommittedBytes)) this.groupQueue.push(commit)
      else {
        const entry = this.beginEntry(commit)
        if (entry !== null) group.push({ commit, entry })
        assert(entry === null || entry.isDurable === group[0]?.entry.isDurable, 'the entries of one iteration share a group')
      }
    }
    this.schedule()
    return group
  }

  private beginEntry(commit: Commit): JournalEntry | null {
    this.start(commit)
    try {
      const entry = commit.log.beginEntry(this.journal)
      if (entry === null) this.onRefused(commit)
      return entry
    } catch (error) {
      this.end(commit, error)
      return null
    }
  }

  private onRefused(commit: Commit): void {
    commit.mayAwaitGroup = false
    this.enqueue(commit, this.flushQueue)
  }

  private async flush(commit: Commit): Promise<void> {
    const { journal } = this
    const { clock } = this.ports
    const { log } = commit
    const startedAt = clock.mono()
    const concurrency = ++this.runningFlushes
    this.start(commit)
    try {
      const hasMarker = journal.isExpected && log.tryCreateMarker(journal)
      if (hasMarker && commit.mayAwaitGroup && journal.accepts(log.uncommittedBytes)) {
        commit.mayAwaitGroup = false
        await log.flush('marker')
        this.enqueue(commit)
      } else {
        journal.onFallback(commit.isAwaited && concurrency > 1)
        await log.flush('segments')
        this.end(commit)
      }
      const costMs = (clock.mono() - startedAt) / Math.max(concurrency, this.runningFlushes)
      this.flushCostMs = Math.max(costMs, this.flushCostMs - (this.flushCostMs - costMs) * flushCostDecay)
    } catch (error) {
      this.end(commit, error)
    }
    this.runningFlushes--
    this.schedule()
  }
}
