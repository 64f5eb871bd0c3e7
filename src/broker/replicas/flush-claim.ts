import { unreachable } from '../../base/assert.ts'
import { sameList } from '../../base/lists.ts'
import { DiskError } from '../../base/ports.ts'
import { type Millis, NEVER, type Offset, type Uuid } from '../../base/units.ts'
import { topicText } from '../../config/layers.ts'
import { encodeChecked, readChecked } from '../../log/directory/checked-file.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import { type FlushClaim, flushClaimField } from '../../protocol/log-end-fields.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { RepeatingTask } from '../scheduling/repeating-task.ts'
import { inheritClaim, withIncarnation } from './inherited-claim.ts'

type Context = Pick<BrokerContext, 'ports' | 'directories' | 'view' | 'settings'>

export const flushClaimFileName = '.odradek_flush_claim'

const flushPollMs: Millis = 100
const retryMs: Millis = 10_000
/** The pause between two updates grows with the number of topics: 1 s for 10,000. */
const pauseMsPerTopic = 0.1

const noClaim: FlushClaim = { incarnationIds: [], unflushedTopicIds: [] }

/**
 * Keeps the broker's evidence that it fsyncs records before it acknowledges them (decision 0013). Each log directory holds the same file,
 * which lists the exceptions. A broker without durable topics has no file, and one with only durable topics writes it only when it starts.
 *
 * Invariants:
 * 1. While a file may exist, the logs of a topic that it may not list use `flush.messages=1`, whatever the topic's setting.
 * 2. A topic leaves the list only when it is durable, and its earlier records are flushed.
 * 3. An incarnation is in the file before it registers. The controller ignores a claim that lacks the last registered one, as after a
 *    restore or a run of another release.
 * 4. A start that finds damage removes the file, because the next start would find only a shorter log.
 */
export class FlushClaimKeeper {
  private readonly context: Context
  private readonly reconfigure: (topic: string) => void
  private readonly task: RepeatingTask
  /** Null if no directory has the file, and 'unknown' after a failure. */
  private stored: FlushClaim | 'unknown' | null = null
  /** The topics that every file lists; null without a file. */
  private exempt: ReadonlySet<Uuid> | null = null
  /** The names of the topics whose setting invariant 1 overrides. */
  private readonly overridden = new Set<string>()
  /** The end offset of a listed topic's log when it was first seen to be durable. */
  private flushTargets = new WeakMap<PartitionLog, Offset>()
  private incarnationId: Uuid | null = null
  private updating: Promise<unknown> = Promise.resolve()
  private nextUpdateAt: Millis = 0

  /** `reconfigure` applies a topic's settings to its logs again. */
  constructor(context: Context, reconfigure: (topic: string) => void) {
    this.context = context
    this.reconfigure = reconfigure
    this.task = new RepeatingTask(context.ports, 'Saving the flush claim', () => this.queueUpdate())
    context.settings.mustFlush = (topic) => this.mustFlush(topic)
    context.settings.onInvalidated(() => {
      this.flushTargets = new WeakMap()
      this.scheduleUpdate()
    })
  }

  /** Returns the claim of the earlier incarnations. Call it when the logs are open, before the registration. */
  async load(incarnationId: Uuid, isDamaged: boolean): Promise<FlushClaim> {
    const directories = this.online().map((it) => ({ claim: this.read(it), hasLogs: it.logs.size + it.closed.size > 0 }))
    const inheritance = inheritClaim({ directories, isDamaged })
    switch (inheritance.kind) {
      case 'no-files':
        return noClaim
      case 'damaged':
      case 'unclaimed-logs':
      case 'different-runs':
        await this.store(null)
        return noClaim
      case 'confirmed':
        await this.store(withIncarnation(inheritance.claim, incarnationId))
        return inheritance.claim
      default:
        return unreachable(inheritance)
    }
  }

  /** Call it when the incarnation has registered and its replicas are open. */
  async start(incarnationId: Uuid): Promise<void> {
    this.incarnationId = incarnationId
    this.task.wake(await this.queueUpdate())
  }

  async stop(): Promise<void> {
    this.task.stop()
    await this.updating
  }

  private mustFlush(name: string): boolean {
    const topic = this.context.view.image.topics.byName(name)
    if (topic === undefined || this.exempt === null || this.exempt.has(topic.id)) return false
    this.overridden.add(name)
    this.scheduleUpdate()
    return true
  }

  private scheduleUpdate(): void {
    if (this.incarnationId !== null) this.task.wake(Math.max(0, this.nextUpdateAt - this.context.ports.clock.mono()))
  }

  private queueUpdate(): Promise<Millis> {
    const update = this.updating.then(() => this.update())
    this.updating = update.catch(() => undefined)
    return update
  }

  /** Returns the delay until the next update. */
  private async update(): Promise<Millis> {
    const { view, settings, ports } = this.context
    const { image } = view
    if (this.incarnationId === null || view.isSuspended || this.task.isStopped) return NEVER
    const pauseMs = image.topics.size * pauseMsPerTopic
    this.nextUpdateAt = ports.clock.mono() + pauseMs
    const isDurable = (topic: string): boolean =>
      Number(topicText(image.configs.ofTopic(topic), settings.ofBroker(), 'flush.messages')) === 1
    const others = new Set([...image.topics.all()].flatMap((it) => (isDurable(it.name) ? [] : it.id)))
    // No topic has the empty name, so it gets the broker's default.
    const isNeeded = others.size < image.topics.size || isDurable('')
    const flushing = isNeeded ? this.stillFlushing(others) : []
    const claim = isNeeded ? { incarnationIds: [this.incarnationId], unflushedTopicIds: [...others, ...flushing].sort() } : null
    const isStored = this.isStored(claim) || (await this.store(claim))
    if (this.task.isStopped) return NEVER
    if (this.stored !== 'unknown') {
      const names = [...this.overridden]
      this.overridden.clear()
      for (const name of names) this.reconfigure(name)
    }
    if (!isStored) this.nextUpdateAt = ports.clock.mono() + retryMs
    if (!isStored) return retryMs
    return flushing.length > 0 ? flushPollMs + pauseMs : NEVER
  }

  /** The durable topics that may still have acknowledged records which are not flushed. */
  private stillFlushing(nonDurable: ReadonlySet<Uuid>): readonly Uuid[] {
    const ids = new Set<Uuid>()
    const visit = (topic: string, isFlushed: () => boolean): void => {
      const id = this.context.view.image.topics.byName(topic)?.id
      if (id !== undefined && !nonDurable.has(id) && this.exempt?.has(id) !== false && !isFlushed()) ids.add(id)
    }
    for (const { logs, closed } of this.online()) {
      for (const log of logs.values()) visit(log.topic, () => this.hasFlushed(log))
      for (const { topic } of closed.values()) visit(topic, () => false)
    }
    return [...ids]
  }

  private hasFlushed(log: PartitionLog): boolean {
    if (log.config.flushMessages !== 1) return false
    const target = Math.min(this.flushTargets.get(log) ?? Infinity, log.logEndOffset)
    this.flushTargets.set(log, target)
    return log.flushedOffset >= target
  }

  private isStored(claim: FlushClaim | null): boolean {
    const { stored } = this
    if (claim === null || stored === null || stored === 'unknown') return claim === stored
    return sameList(claim.incarnationIds, stored.incarnationIds) && sameList(claim.unflushedTopicIds, stored.unflushedTopicIds)
  }

  /** Null removes the files. So does a failed write, because a removal needs no free space. Resolves with whether it succeeded. */
  private async store(claim: FlushClaim | null): Promise<boolean> {
    if (claim !== null) this.exempt = new Set(claim.unflushedTopicIds.filter((id) => this.exempt?.has(id) !== false))
    this.stored = 'unknown'
    const results = await Promise.all(this.online().map((it) => this.write(it, claim)))
    if (results.includes(false)) {
      if (claim !== null) await this.store(null)
      return false
    }
    this.stored = claim
    this.exempt = claim === null ? null : new Set(claim.unflushedTopicIds)
    return true
  }

  private async write(directory: LogDirectory, claim: FlushClaim | null): Promise<boolean> {
    const { disk } = this.context.ports
    try {
      if (claim !== null) await disk.replaceSmall(pathIn(directory), encodeChecked(flushClaimField.schema, claim))
      else {
        disk.remove(pathIn(directory))
        await disk.syncDirectory(directory.path)
      }
      return true
    } catch (error) {
      this.onFailed(directory, error)
      return false
    }
  }

  private read(directory: LogDirectory): FlushClaim | null {
    const { disk } = this.context.ports
    try {
      return disk.descriptors.waitingIfShort(() => readChecked(disk, pathIn(directory), flushClaimField.schema))
    } catch (error) {
      this.onFailed(directory, error)
      // The file may be readable at the next start, so it counts as one that confirms nothing, and is removed.
      return noClaim
    }
  }

  private onFailed(directory: LogDirectory, error: unknown): void {
    if (!(error instanceof DiskError)) throw error
    const message = `Cannot access ${pathIn(directory)}: ${error.message}. After a power loss, this broker cannot show that it fsynced its records.`
    this.context.ports.log.write('warn', 'flush-claim-failed', message)
  }

  private online(): readonly LogDirectory[] {
    return this.context.directories.filter((it) => it.failure === null)
  }
}

function pathIn(directory: LogDirectory): string {
  return `${directory.path}/${flushClaimFileName}`
}
