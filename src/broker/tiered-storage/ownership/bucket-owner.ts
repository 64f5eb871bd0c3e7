import { LogRateLimiter } from '../../../base/log-rate-limiter.ts'
import { type ObjectStore, StoreError } from '../../../base/object-store.ts'
import { sleep } from '../../../base/time-slices.ts'
import type { Millis, Uuid } from '../../../base/units.ts'
import { Slots } from '../../../base/concurrency/slots.ts'
import { claimKey, encodeLineage, listClaims, stampOf } from '../../../log/remote/claims.ts'
import { keyKindOf } from '../../../log/remote/history-view.ts'
import { type Claim, isInLineage, type Stamp } from '../../../log/remote/lineage.ts'
import { hasLaterClaims, type Ownership, ownershipOf, parseOwnership, rivalClaim } from '../../../metadata/bucket-ownership.ts'
import { allNodesClaim, remoteDeletionsOf, tieredTopics } from '../../../metadata/tiered-topics.ts'
import { timelineOf } from '../../../metadata/timeline.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import type { OwnershipStep } from '../../../protocol/messages/bucket-ownership.ts'
import { type ControllerRequests, NoControllerError } from '../../channels/controller-channel.ts'
import type { BrokerContext } from '../../context/broker-context.ts'
import { RepeatingTask } from '../../scheduling/repeating-task.ts'
import { OwnershipFile } from './ownership-file.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'identity' | 'view' | 'directories'>

const renewalIntervalMsMax: Millis = 10_000
/** In renewal intervals. A running original renews its claim before a copy that has just started makes one. */
const startDelay = 1.5
/** In task intervals. An original that starts after its copy has this long to take the bucket back with all its segments. */
const deletionDelay = 60
const controllerTimeoutMs: Millis = 10_000
const metadataPollMs: Millis = 5
const warningIntervalMs: Millis = 60_000
/** Old claims are deleted in batches of this size, and as many stay, so that a concurrent listing finds one. */
const claimsPerDeletion = 4
/** A versioned bucket lists deleted keys slowly, so a listing skips the earlier claims. */
const listedClaimsMax = 100

/**
 * Claims the cluster's folder for this history (decision 0130). A claim is numbered in the metadata, written to the store, and confirmed
 * in the metadata if a listing then shows no rival. Of two histories that both write and then list, at least one sees the other.
 * Methods reject with StoreError.
 */
export class BucketOwner {
  /** Called when this broker may see or change other objects than before. */
  onChange: () => void = () => {}
  private readonly context: Context
  private readonly store: ObjectStore
  private readonly controller: ControllerRequests
  private readonly files: readonly OwnershipFile[]
  private readonly task: RepeatingTask
  private readonly oneAtATime = new Slots(1)
  private readonly warnings = new LogRateLimiter(warningIntervalMs)
  private nextClaim: Promise<Stamp | null> | null = null
  /** The token of a claim whose attempt failed. Reusing it keeps an outage of the store from filling the metadata. */
  private unfinished: Uuid | null = null
  private claimedAt: Millis = -Infinity
  private isWaiting = true
  /** The end of the start delay; null until the store responds. */
  private waitsUntil: Millis | null = null
  private renewAt: Millis = 0
  private seen = { sequence: 0, access: '' }
  /** Stands in for the metadata's field while some nodes cannot claim (`allNodesClaim`). */
  private unrecordedRival = ''

  constructor(context: Context, store: ObjectStore, controller: ControllerRequests) {
    this.context = context
    this.store = store
    this.controller = controller
    this.files = context.directories.map((it) => new OwnershipFile(context.ports.disk, it))
    this.task = new RepeatingTask(context.ports, 'Claiming the remote store', () => this.maybeRenew())
  }

  start(): void {
    const { branch, sequence } = this.ownership
    this.isWaiting = branch !== ''
    this.seen = { sequence, access: this.access }
    this.task.wake()
  }

  stop(): void {
    this.task.stop()
  }

  get ownership(): Ownership {
    return ownershipOf(this.context.view.image)
  }

  /** False shortly after a start, and while another history owns the folder. */
  get mayWrite(): boolean {
    return !this.isWaiting && this.rival === ''
  }

  /** True for a while after a start of the whole cluster, which looks the same as the start of a copy whose original is stopped. */
  get delaysDeletions(): boolean {
    const { resumedAt } = this.ownership
    // A clock that was set back must not extend the delay without limit.
    return resumedAt >= 0 && Math.abs(this.context.ports.clock.wall() - resumedAt) < this.deletionDelayMs
  }

  /** Whether a displaced history, or an original that has yet to start, may need the object. */
  isShared(storedKey: string): boolean {
    const { kept, branch, resumedSequence } = this.ownership
    const stamp = stampOf(storedKey)
    if (kept.length > 0 && stamp?.branch !== branch) return true
    return this.delaysDeletions && keyKindOf(storedKey) === 'segment' && (stamp?.branch !== branch || stamp.sequence <= resumedSequence)
  }

  conflictProblem(): string | null {
    return this.rival === '' ? null : this.conflictText(this.rival)
  }

  keptProblem(): string | null {
    const ids = this.ownership.kept.map((it) => it.branch)
    if (ids[0] === undefined) return null
    return (
      `${this.store.url} keeps the records of the displaced history ${ids.join(', ')}. To read them, run "odradek tiering restore --history ` +
      `${ids[0]}" against another cluster. To delete them, run "odradek tiering discard"`
    )
  }

  /** Follows the metadata. Call it several times per renewal interval. */
  observe(): void {
    const { ownership, seen } = this
    if (this.task.isStopped || this.context.view.isSuspended) return
    for (const file of this.files) file.maybeWrite(ownership)
    if (ownership.sequence !== seen.sequence && ownership.recoveries === timelineOf(this.context.view.image).generation) {
      // A broker of this cluster has made a claim.
      this.isWaiting = false
      this.scheduleRenewal()
    }
    this.seen = { sequence: ownership.sequence, access: this.access }
    if (this.seen.access !== seen.access) this.onChange()
  }

  /**
   * Resolves with a claim that began after the call, so no earlier snapshot of the cluster has it. Concurrent calls share one.
   * Null while some nodes cannot claim.
   */
  claim(): Promise<Stamp | null> {
    return (this.nextClaim ??= this.oneAtATime.run(async () => {
      do await sleep(this.context.ports.clock, this.isWaiting ? this.intervalMs / 10 : 0)
      while (this.isWaiting && !this.task.isStopped)
      this.nextClaim = null
      const startedAt = this.now
      if (this.unfinished !== null) await this.attemptClaim()
      const stamp = await this.attemptClaim()
      this.claimedAt = startedAt
      this.observe()
      return stamp
    }))
  }

  /** Rejects while recovered metadata lacks the claims of this broker's logs, because listings then hide the latest segments. */
  async ensureClaimsAdopted(): Promise<void> {
    await this.maybeAdopt()
    if (this.unadoptedClaims().length > 0) throw this.failure("the recovered metadata does not have this broker's claims yet")
  }

  /** Asks the store, because a broker that has just started may not know of a rival yet. */
  async hasRival(): Promise<boolean> {
    const listed = await this.list(this.ownership)
    const ownership = allNodesClaim(this.context.view.image) ? await this.update('check', '', listed) : this.ownership
    return rivalClaim(ownership, listed) !== undefined
  }

  async ensureRecentClaim(): Promise<void> {
    if (!this.mayWrite || this.now - this.claimedAt > this.intervalMs) await this.claim()
  }

  /** Returns the branch of the displaced owner, or null if there is none. */
  async takeOver({ validateOnly }: { readonly validateOnly: boolean }): Promise<string | null> {
    await this.maybeAdopt()
    const listed = await listClaims(this.store, this.context.identity.clusterId)
    const rival = rivalClaim(await this.update('check', '', listed), listed)?.branch ?? null
    if (validateOnly || rival === null) return rival
    await this.update('take-over', '', listed)
    const message = `Took over ${this.store.url} from history ${rival}. Its objects stay until "odradek tiering discard"`
    this.context.ports.log.write('warn', 'remote-store-taken-over', message)
    this.isWaiting = false
    await this.claim()
    return rival
  }

  /** Returns the ownership after the step. */
  async update(step: OwnershipStep, subject: string, listed: readonly Claim[] = []): Promise<Ownership> {
    const api = apis.updateBucketOwnership
    const { errorCode, ownership } = await this.controller
      .request(api, api.versionMax, { step, subject, listed }, { timeoutMs: controllerTimeoutMs, errorOf: (it) => it.errorCode })
      .catch((error: unknown) => {
        throw error instanceof NoControllerError ? this.failure(error.message) : error
      })
    if (errorCode !== ErrorCode.NONE) throw this.failure(`the controller returned ${errorName(errorCode)}`)
    return parseOwnership(ownership)
  }

  private get now(): Millis {
    return this.context.ports.clock.mono()
  }

  private get intervalMs(): Millis {
    return Math.min(renewalIntervalMsMax, this.context.view.config.tieredStorage.taskIntervalMs)
  }

  private get deletionDelayMs(): Millis {
    return deletionDelay * this.context.view.config.tieredStorage.taskIntervalMs
  }

  private get rival(): string {
    return this.ownership.rival || this.unrecordedRival
  }

  private get access(): string {
    const { ancestors, kept, recoveries } = this.ownership
    return [this.mayWrite, this.delaysDeletions, ancestors.length, kept.length, recoveries].join()
  }

  /** The jitter lets one broker renew for all, and separates two histories that have claimed at the same moment. */
  private scheduleRenewal(): void {
    this.renewAt = this.now + this.intervalMs * (1 - this.context.ports.entropy.uint32() / 2 ** 34)
  }

  private async maybeRenew(): Promise<Millis> {
    const { view, ports } = this.context
    this.observe()
    if (this.now < this.renewAt) return Math.ceil(this.renewAt - this.now)
    this.scheduleRenewal()
    if (view.isSuspended) return 0
    if (tieredTopics(view.image).length + remoteDeletionsOf(view.image).length === 0) {
      this.isWaiting = false
      return 0
    }
    try {
      if (this.isWaiting) await this.checkDuringStartDelay()
      if (!this.isWaiting) await this.claim()
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      this.waitsUntil = null
      if (!this.task.isStopped && this.warnings.admit(this.now)) ports.log.write('warn', 'remote-storage-problem', error.message)
    }
    return 0
  }

  /** The delay counts from the store's first response after a failure, because an outage also keeps the original from claiming. */
  private async checkDuringStartDelay(): Promise<void> {
    const startedAt = this.now
    await this.maybeAdopt()
    const listed = await this.list(this.ownership)
    if (allNodesClaim(this.context.view.image)) await this.update('check', '', listed)
    this.waitsUntil ??= this.now + startDelay * this.intervalMs
    if (startedAt < this.waitsUntil) this.renewAt = Math.min(this.renewAt, this.waitsUntil)
    else if (this.isWaiting) await this.resume()
  }

  /** Ends a start delay in which no other broker of this cluster has made a claim. */
  private async resume(): Promise<void> {
    const { view, ports } = this.context
    if (allNodesClaim(view.image)) {
      await this.update('resume', String(Math.floor(ports.clock.wall())))
      const seconds = Math.ceil(this.deletionDelayMs / 1000)
      const message = `Keeping the earlier segments in ${this.store.url} for at least ${seconds} s, in case this cluster is a copy of a stopped one`
      ports.log.write('info', 'remote-deletions-delayed', message)
    }
    this.isWaiting = false
  }

  private async attemptClaim(): Promise<Stamp | null> {
    const { view, ports, identity } = this.context
    await this.maybeAdopt()
    const known = this.ownership
    const listed = await this.list(known)
    const isSupported = allNodesClaim(view.image)
    this.unrecordedRival = isSupported ? '' : (rivalClaim(this.ownership, listed)?.branch ?? '')
    if (!isSupported) {
      this.checkNoRival(this.ownership, listed)
      return null
    }
    if (known.sequence > 0 && listed.length === 0) await this.update('branch', known.branch)
    const token = (this.unfinished ??= ports.entropy.uuid())
    const begun = await this.update('begin', token, listed)
    const claim = begun.pending.find((it) => it.token === token)
    await this.yieldToRival(begun, listed)
    if (claim === undefined) throw this.failure('the controller did not record the claim')
    if (claim.branch !== begun.branch) {
      this.unfinished = null
      return this.attemptClaim()
    }
    // After a loss of the metadata, a claim that no disk has would count as a rival's. A hung disk only delays the claim.
    await Promise.race([Promise.all(this.files.map((it) => it.write(begun))), sleep(ports.clock, this.intervalMs / 10)])
    await this.store.put(claimKey(identity.clusterId, claim), encodeLineage(begun))
    await this.confirm(claim, await this.list(begun))
    return claim
  }

  private async confirm(claim: Claim, listed: readonly Claim[]): Promise<void> {
    if (!listed.some((it) => it.branch === claim.branch && it.sequence >= claim.sequence))
      throw this.failure('the store does not list an object that it has acknowledged')
    const confirmed = await this.update('confirm', claim.token, listed)
    await this.yieldToRival(confirmed, listed)
    this.unfinished = null
    if (!isInLineage(confirmed, claim)) throw this.failure('a new branch has replaced the claim')
    // Until then, this broker would not list the objects that it writes.
    for (const deadline = this.now + controllerTimeoutMs; !isInLineage(this.ownership, claim);) {
      if (this.now > deadline || this.task.isStopped) throw this.failure("this broker's metadata lags behind")
      await sleep(this.context.ports.clock, metadataPollMs)
    }
    const old = listed.filter((it) => it.branch === claim.branch && it.sequence < claim.sequence).slice(0, -claimsPerDeletion)
    if (old.length >= claimsPerDeletion) void this.tryDelete(old)
  }

  /** Withdraws this broker's unconfirmed claim, which would otherwise stop the rival too. */
  private async yieldToRival(ownership: Ownership, listed: readonly Claim[]): Promise<void> {
    if (rivalClaim(ownership, listed) === undefined) return
    const own = listed.filter((it) => it.token === this.unfinished && !isInLineage(ownership, it))
    if (own.length > 0 && (await this.tryDelete(own))) this.unfinished = null
    this.checkNoRival(ownership, listed)
  }

  private checkNoRival(ownership: Ownership, listed: readonly Claim[]): void {
    const rival = rivalClaim(ownership, listed)
    if (rival === undefined) return
    this.claimedAt = -Infinity
    throw new StoreError('access-denied', this.conflictText(rival.branch))
  }

  private async maybeAdopt(): Promise<void> {
    for (const stored of this.unadoptedClaims()) await this.update('adopt', JSON.stringify(stored))
  }

  private unadoptedClaims(): Ownership[] {
    const { generation } = timelineOf(this.context.view.image)
    return this.files.map((it) => it.stored).filter((it) => it.recoveries < generation && hasLaterClaims(it, this.ownership))
  }

  private list({ generation, sequence }: Ownership): Promise<Claim[]> {
    return listClaims(this.store, this.context.identity.clusterId, { generation, sequence: Math.max(0, sequence - listedClaimsMax) })
  }

  /** After a failure, the next claim lists the same objects. */
  private async tryDelete(claims: readonly Claim[]): Promise<boolean> {
    try {
      await this.store.delete(claims.map((it) => claimKey(this.context.identity.clusterId, it)))
      return true
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      return false
    }
  }

  private failure(reason: string): StoreError {
    return new StoreError('unavailable', `Cannot claim ${this.store.url}: ${reason}`)
  }

  private conflictText(rival: string): string {
    return (
      `Ownership conflict: another history of this cluster (${rival}) owns ${this.store.url}, after a rollback, a copy or a take-over. ` +
      'This cluster uploads and deletes nothing, and keeps new records on its disks. If it is the one to keep, run "odradek tiering take-over"'
    )
  }
}
