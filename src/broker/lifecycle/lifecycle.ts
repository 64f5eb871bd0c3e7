import { transientFailureMsMax } from '../../base/lasting-failure.ts'
import { LogRateLimiter } from '../../base/log-rate-limiter.ts'
import type { Ports, Timer } from '../../base/ports.ts'
import { sleep } from '../../base/time-slices.ts'
import { type Millis, NO_OFFSET, type NodeId, type Offset, type Uuid } from '../../base/units.ts'
import { version } from '../../base/version.ts'
import { lossCheckKey } from '../../metadata/quorum-recovery.ts'
import { apis } from '../../protocol/apis.ts'
import { type BusyPartitions, busyPartitionsField } from '../../protocol/busy-partitions.ts'
import { electionHorizonField, silentHeartbeatsMin } from '../../protocol/election-horizon.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import { type LogEnd, logEndsField, logEndsRequestField, type RequestedLogs } from '../../protocol/log-end-fields.ts'
import { superUsersRemedy } from '../../network/security/acls/acl.ts'
import type { BrokerHeartbeatResponse } from '../../protocol/messages/broker-heartbeat.ts'
import type { BrokerRegistrationRequestDraft } from '../../protocol/messages/broker-registration.ts'
import { type ControllerChannel, NoControllerError } from '../channels/controller-channel.ts'
import { type StorageReport, storageReportField, storageRequestField } from '../../protocol/repair-fields.ts'
import { blockedBrokerField } from '../../protocol/timeline-fields.ts'
import type { Tagged } from '../../protocol/schema.ts'

/**
 * The broker's state with respect to the controller (Kafka's BrokerLifecycleManager):
 *
 *   starting          --registered-->                                fenced
 *   fenced            --caught up, unfenced by the controller-->     running
 *   running           --session expired, fenced by the controller--> fenced
 *   running or fenced --the metadata has another history-->          starting
 *   running or fenced --controlled shutdown begins-->                shutting-down
 *   shutting-down     --leadership has moved, or timeout-->          stopped
 */
export type LifecycleState = 'starting' | 'fenced' | 'running' | 'shutting-down' | 'stopped'

export interface LifecycleOptions {
  readonly brokerId: NodeId
  readonly heartbeatIntervalMs: Millis
  /** The controller fences the broker after this long without a heartbeat. */
  readonly sessionTimeoutMs: Millis
  /** Timeout of one registration attempt or heartbeat. */
  readonly requestTimeoutMs: Millis
  /** `initial.broker.registration.timeout.ms`: startup fails if the broker is not registered by then. */
  readonly registrationTimeoutMs: Millis
  readonly registration: (previousBrokerEpoch: number) => BrokerRegistrationRequestDraft
  /** The offset of the last metadata record that this broker has applied. */
  readonly metadataOffset: () => Offset
  /** The metadata that this broker has applied shows its current registration as unfenced. */
  readonly isUnfencedInMetadata: () => boolean
  readonly offlineLogDirs: () => readonly Uuid[]
  /** Null while they are unknown, which leaves the controller's list unchanged. */
  readonly cordonedLogDirs: () => readonly Uuid[] | null
  /** The fields from which the controller judges the fitness of the brokers. */
  readonly fitnessFields?: () => Tagged
  readonly busyPartitions?: () => BusyPartitions
  readonly storageReport?: () => StorageReport
  readonly logEnds?: (requested: RequestedLogs) => readonly LogEnd[]
  /** The metadata lacks part of this broker's registration, and the current metadata version could store it. */
  readonly isRegistrationIncomplete: () => boolean
  /** The controller has assigned a broker epoch. The broker must catch up with the metadata log to that offset. */
  readonly onRegistered: () => void
  /** The controller blocks this broker (decision 0106). The registration is repeated without a time limit. */
  readonly onBlocked?: (isInConflict: boolean) => void
  /** The controller has another timeline than this broker's heartbeat reported. */
  readonly onOtherTimeline?: () => void
  /** Called before the broker registers as a new incarnation, without a restart. */
  readonly onNewIncarnation?: () => void
  /** Adds the broker's timeline position to a heartbeat. */
  readonly withPosition?: (fields: Tagged) => Tagged
  /** Called before each heartbeat is sent. */
  readonly onHeartbeat?: () => void
  /** Called with each successful heartbeat response. */
  readonly onResponse?: (fields: Tagged) => void
}

/** The controller rejected the registration, or it timed out. The message gives the cause and the remedy. */
export class RegistrationRefusedError extends Error {
  override readonly name: string = 'RegistrationRefusedError'
}

/** Its exit status keeps systemd from starting the broker again. */
class BrokerRemovedError extends RegistrationRefusedError {
  override readonly name = 'BrokerRemovedError'
}

/** Backoff between registration attempts, for example while the previous incarnation still has a session. */
const registrationRetryMs: Millis = 50
/** Heartbeat interval during a controlled shutdown. */
const shutdownPollMs: Millis = 10

/** A lasting heartbeat or registration failure is logged again at this interval. */
const failureLogIntervalMs: Millis = 60_000

/** A controlled shutdown is abandoned after this many heartbeats have timed out without progress in between. */
const shutdownTimeoutsMax = 2

const waitsForControllers = 'A majority of the controllers must be running.'
const waitsForSession =
  'Another process with this node.id still has a session. A Kafka controller keeps it for broker.session.timeout.ms after that process stops.'

const fatalRegistrationErrors: Readonly<Partial<Record<number, string>>> = {
  [ErrorCode.INCONSISTENT_CLUSTER_ID]:
    'its log directories belong to a different cluster than the controllers, or are newer than the metadata. Check log.dirs, ' +
    'the controller.quorum settings or zookeeper.connect, and whether the metadata was reset or restored from an old backup. The logs are unchanged. ' +
    `Restore the metadata (see "Nodes with empty disks" in the recovery runbooks). To accept it as it is, start once with ${lossCheckKey}=false; ` +
    'the broker then sets aside the logs that the metadata does not list',
  [ErrorCode.UNSUPPORTED_VERSION]:
    'the cluster has tiered topics and this broker lacks remote.log.storage.system.enable=true, or ' +
    `the cluster has finalized a feature level that Odradek ${version} does not support. In the second case, start the release ` +
    `that finalized it, lower the level with 'odradek cluster feature downgrade', and then start ${version} again`,
  [ErrorCode.INVALID_REGISTRATION]: 'its log directory ids are missing, duplicated or reserved. Check log.dirs and their meta.properties',
  [ErrorCode.BROKER_ID_NOT_REGISTERED]:
    'it was removed from the cluster, or its node.id is not accepted. Disable its service, or undo the removal with "odradek node readmit ID"',
}

export class BrokerLifecycle {
  state: LifecycleState = 'starting'
  /** The epoch of the latest registration; -1 before the first. */
  brokerEpoch = -1
  /** Counts the calls of `onShutdownProgress`. */
  shutdownSteps = 0
  private readonly ports: Ports
  private readonly channel: ControllerChannel
  private readonly options: LifecycleOptions
  private timer: Timer | null = null
  /** The send time of the last heartbeat whose response showed the broker as unfenced. */
  private leaseStartedAt: Millis = -Infinity
  /** The earliest election of a successor of the controller that granted the lease, counted from its start. */
  private electionInMs: Millis = Infinity
  /** When heartbeats began to fail. */
  private outage: { readonly since: Millis; readonly logLimiter: LogRateLimiter } | null = null
  private readonly rejectionLogLimiter = new LogRateLimiter(failureLogIntervalMs)
  private isStorageRequested = false
  private requestedLogs: RequestedLogs = []
  private hasBusyPartitions = false
  private inFlight = false
  /** Counts the calls of `registerAgain`, which make the responses in flight obsolete. */
  private incarnation = 0
  private wasBlocked = false
  private isHeartbeatQueued = false
  private shutdownTimeouts = 0
  private restartShutdownTimer: (() => void) | null = null
  private onRunning: (() => void) | null = null
  private onShutdownApproved: (() => void) | null = null

  constructor(ports: Ports, channel: ControllerChannel, options: LifecycleOptions) {
    this.ports = ports
    this.channel = channel
    this.options = options
  }

  /**
   * Registers, then sends heartbeats until `stop`. Resolves when the controller has unfenced this broker. @throws RegistrationRefusedError
   */
  async start(previousBrokerEpoch: number): Promise<void> {
    await this.register(previousBrokerEpoch, this.ports.clock.mono() + this.options.registrationTimeoutMs)
    const running = new Promise<void>((resolve) => {
      this.onRunning = resolve
    })
    this.sendHeartbeat()
    await running
  }

  /** Whether the controller has accepted the current incarnation. */
  get isRegistered(): boolean {
    return this.state !== 'starting' && this.brokerEpoch >= 0
  }

  /** Gives up the session, and registers as a new incarnation. Its epoch lies above all metadata that the controller has committed. */
  registerAgain(): void {
    if (this.state === 'starting' || this.state === 'stopped') return
    this.leaseStartedAt = -Infinity
    if (this.state === 'shutting-down') {
      this.onShutdownApproved?.()
      return this.stop()
    }
    this.state = 'starting'
    this.incarnation += 1
    this.wasBlocked = true
    this.options.onNewIncarnation?.()
    void this.register(this.brokerEpoch, Infinity).then(() => this.sendHeartbeat())
  }

  /**
   * More metadata has been applied. A fenced broker reports that immediately, to be unfenced sooner. So does a running broker while another
   * one is in controlled shutdown, because the controller approves that shutdown only when all brokers have seen the new leaders.
   */
  onMetadataApplied(isAnyBrokerShuttingDown: boolean): void {
    if (this.state === 'fenced' || (this.state === 'running' && isAnyBrokerShuttingDown)) this.sendHeartbeat()
  }

  /** Reports a failed log directory to the controller with an immediate heartbeat. */
  onDirectoryFailed(): void {
    this.sendHeartbeat()
  }

  /** Reports the change with an immediate heartbeat, so that the controller's next placement respects it. */
  onCordonedDirectoriesChanged(): void {
    if (this.state === 'running') this.sendHeartbeat()
  }

  /** A broker became inactive. Heartbeats name the busy partitions that wait for its removal, until none is left. */
  onFailoverStarted(): void {
    this.hasBusyPartitions = true
    if (this.busyPartitions().length > 0) this.sendHeartbeat()
  }

  /** The controller has moved more partitions off this broker, or off one whose failover comes first. */
  onShutdownProgress(): void {
    this.shutdownSteps += 1
    this.shutdownTimeouts = 0
    this.restartShutdownTimer?.()
  }

  /** Requests a controlled shutdown. Resolves when the controller has moved leadership away, or after `timeoutMs` without progress. */
  async controlledShutdown(timeoutMs: Millis): Promise<void> {
    if (this.state === 'starting' || this.state === 'stopped') return
    this.state = 'shutting-down'
    let timer: Timer | undefined
    await new Promise<void>((resolve) => {
      const giveUp = (): void => {
        const message = `The controller did not approve the controlled shutdown, and moved no partition for ${timeoutMs} ms; shutting down anyway`
        this.ports.log.write('warn', 'shutdown-unanswered', message)
        resolve()
      }
      this.onShutdownApproved = resolve
      this.restartShutdownTimer = () => {
        timer?.cancel()
        timer = this.ports.clock.after(timeoutMs, giveUp)
      }
      this.restartShutdownTimer()
      this.sendHeartbeat()
    })
    this.restartShutdownTimer = null
    timer?.cancel()
  }

  stop(): void {
    this.state = 'stopped'
    this.timer?.cancel()
    this.timer = null
  }

  private async register(previousBrokerEpoch: number, deadline: Millis): Promise<void> {
    let epochRejectedAt: Millis | null = null
    for (let loggedReason = ''; ;) {
      const error = await this.tryToRegister(previousBrokerEpoch)
      if (error === null || this.state === 'stopped') return
      const now = this.ports.clock.mono()
      if (this.wasBlocked) {
        if (error in fatalRegistrationErrors) this.logReregistration(error)
        await sleep(this.ports.clock, this.options.heartbeatIntervalMs)
        continue
      }
      // A deposed controller that has not resigned yet may not know this broker's previous epoch, and rejects it as newer than the metadata.
      // The rejection is final only if it outlasts a controller failover.
      epochRejectedAt = error === ErrorCode.INCONSISTENT_CLUSTER_ID && previousBrokerEpoch >= 0 ? (epochRejectedAt ?? now) : null
      const mayBeStale = epochRejectedAt !== null && now < Math.min(epochRejectedAt + transientFailureMsMax, deadline)
      const fatal = mayBeStale ? undefined : fatalRegistrationErrors[error]
      if (fatal !== undefined) {
        const message = `The controller rejected the registration of broker ${this.options.brokerId} (${errorName(error)}): ${fatal}.`
        throw error === ErrorCode.BROKER_ID_NOT_REGISTERED ? new BrokerRemovedError(message) : new RegistrationRefusedError(message)
      }
      if (error === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) this.logDenial('registration')
      if (now >= deadline) {
        throw new RegistrationRefusedError(
          `Broker ${this.options.brokerId} could not register in time (last error: ${errorName(error)}). ${error === ErrorCode.DUPLICATE_BROKER_REGISTRATION ? 'Check that no other broker has this node.id. ' : ''}Check that a majority of the controllers is running, and that controller.quorum.bootstrap.servers or controller.quorum.voters names them. With an authorizer, check that this broker's principal is in super.users, or has an ACL for ClusterAction.`,
        )
      }
      const reason = error === ErrorCode.DUPLICATE_BROKER_REGISTRATION ? waitsForSession : waitsForControllers
      if (reason !== loggedReason)
        this.ports.log.write('info', 'registration-waits', `Unable to register the broker yet (${errorName(error)}); retrying. ${reason}`)
      loggedReason = reason
      await sleep(this.ports.clock, registrationRetryMs)
    }
  }

  private async tryToRegister(previousBrokerEpoch: number): Promise<number | null> {
    const { incarnation } = this
    try {
      const response = await this.channel.request(
        apis.brokerRegistration,
        apis.brokerRegistration.versionMax,
        this.options.registration(previousBrokerEpoch),
        { timeoutMs: this.options.requestTimeoutMs, errorOf: (it) => it.errorCode },
      )
      if (incarnation !== this.incarnation) return ErrorCode.STALE_BROKER_EPOCH
      const blocked = blockedBrokerField.read(response)
      if (blocked !== null) this.onBlocked(blocked.isInConflict)
      if (response.errorCode !== ErrorCode.NONE) return response.errorCode
      const isSame = this.state !== 'starting' && response.brokerEpoch === this.brokerEpoch
      this.brokerEpoch = response.brokerEpoch
      if (!isSame && this.state !== 'shutting-down' && this.state !== 'stopped') this.state = 'fenced'
      this.options.onRegistered()
      return null
    } catch (error) {
      if (error instanceof NoControllerError) return ErrorCode.NOT_CONTROLLER
      throw error
    }
  }

  private onBlocked(isInConflict: boolean): void {
    if (this.state === 'stopped') return
    this.wasBlocked = true
    if (this.state === 'starting') this.options.onBlocked?.(isInConflict)
    else this.options.onOtherTimeline?.()
  }

  /** Sends a heartbeat now, or right after the one in flight. */
  private sendHeartbeat(): void {
    if (this.state === 'stopped' || this.state === 'starting') return
    if (this.inFlight) {
      this.isHeartbeatQueued = true
      return
    }
    this.timer?.cancel()
    this.timer = null
    this.inFlight = true
    void this.exchange().finally(() => {
      this.inFlight = false
      if (this.isHeartbeatQueued) {
        this.isHeartbeatQueued = false
        this.sendHeartbeat()
      } else this.scheduleHeartbeat()
    })
  }

  private scheduleHeartbeat(): void {
    if (this.state === 'stopped' || this.timer !== null) return
    const pause = this.state === 'shutting-down' ? shutdownPollMs : this.options.heartbeatIntervalMs
    this.timer = this.ports.clock.after(pause, () => {
      this.timer = null
      this.sendHeartbeat()
    })
  }

  /**
   * Until this time the broker's session cannot have expired, so no other broker has taken over its leaderships. Coordinator reads depend
   * on it. A broker that resumes from a long pause sees the expired lease before any metadata arrives.
   */
  get leaseUntil(): Millis {
    return this.leaseStartedAt + this.options.sessionTimeoutMs
  }

  /** Like `leaseUntil`, and also holds if the controller that granted the lease was cut off from its quorum. */
  get readLeaseUntil(): Millis {
    const { sessionTimeoutMs, heartbeatIntervalMs } = this.options
    const graceMs = Math.min(sessionTimeoutMs, silentHeartbeatsMin * heartbeatIntervalMs)
    return this.leaseStartedAt + Math.min(sessionTimeoutMs, this.electionInMs + graceMs)
  }

  /**
   * Kafka's controller unfences a broker that has replayed its registration, even if it has not replayed the loss of its leaderships. A
   * broker without a lease may have been fenced, so it reports no offset until its metadata shows that. If it was not fenced, the response
   * renews the lease.
   */
  private offsetToReport(now: Millis): Offset {
    return now >= this.leaseUntil && this.options.isUnfencedInMetadata() ? NO_OFFSET : this.options.metadataOffset()
  }

  private busyPartitions(): BusyPartitions {
    const partitions = this.hasBusyPartitions && this.state === 'running' ? (this.options.busyPartitions?.() ?? []) : []
    this.hasBusyPartitions = partitions.length > 0
    return partitions
  }

  private takePrivateFields(): Tagged {
    let fields = this.options.fitnessFields?.() ?? {}
    fields = this.options.withPosition?.(fields) ?? fields
    if (this.requestedLogs.length > 0) fields = logEndsField.write({ logs: this.options.logEnds?.(this.requestedLogs) ?? [] }, fields)
    this.requestedLogs = []
    const partitions = this.busyPartitions()
    if (partitions.length > 0) fields = busyPartitionsField.write({ partitions }, fields)
    const report = this.isStorageRequested ? this.options.storageReport?.() : undefined
    this.isStorageRequested = false
    return report === undefined ? fields : storageReportField.write(report, fields)
  }

  private async exchange(): Promise<void> {
    const { options, incarnation } = this
    const sentAt = this.ports.clock.mono()
    options.onHeartbeat?.()
    try {
      const response = await this.channel.request(
        apis.brokerHeartbeat,
        apis.brokerHeartbeat.versionMax,
        {
          brokerId: options.brokerId,
          brokerEpoch: this.brokerEpoch,
          currentMetadataOffset: this.offsetToReport(sentAt),
          wantFence: false,
          wantShutDown: this.state === 'shutting-down',
          offlineLogDirs: options.offlineLogDirs(),
          cordonedLogDirs: options.cordonedLogDirs(),
          ...this.takePrivateFields(),
        },
        { timeoutMs: options.requestTimeoutMs, errorOf: (it) => it.errorCode },
      )
      this.onHeartbeatSucceeded()
      if (incarnation !== this.incarnation) return
      if (response.errorCode === ErrorCode.NONE) {
        this.leaseStartedAt = response.isFenced ? -Infinity : sentAt
        this.electionInMs = electionHorizonField.read(response)?.inMs ?? Infinity
      }
      await this.handleResponse(response)
    } catch (error) {
      if (!(error instanceof NoControllerError)) throw error
      if (this.state === 'shutting-down') return this.onShutdownHeartbeatFailed()
      this.onHeartbeatFailed(sentAt, error)
    }
  }

  private onHeartbeatFailed(sentAt: Millis, error: NoControllerError): void {
    const now = this.ports.clock.mono()
    const span = this.outage === null ? '' : ` for ${Math.round((now - this.outage.since) / 1000)} s`
    this.outage ??= { since: sentAt, logLimiter: new LogRateLimiter(failureLogIntervalMs) }
    if (!this.outage.logLimiter.admit(now)) return
    this.ports.log.write(
      'warn',
      'heartbeat-unanswered',
      `Unable to send a heartbeat to the controller${span}: ${error.message}. Check that a majority of the controllers is running and reachable.`,
    )
  }

  private onHeartbeatSucceeded(): void {
    if (this.outage === null) return
    const ms = Math.round(this.ports.clock.mono() - this.outage.since)
    this.outage = null
    this.ports.log.write('info', 'heartbeat-answered', `Heartbeats to the controller succeed again after ${ms} ms`)
  }

  /** When all nodes stop together, no controller may be left to approve the shutdown, and no broker to take over its partitions. */
  private onShutdownHeartbeatFailed(): void {
    this.shutdownTimeouts += 1
    if (this.shutdownTimeouts < shutdownTimeoutsMax) return
    this.ports.log.write('info', 'shutdown-alone', 'No controller responds; shutting down without transferring leadership')
    this.onShutdownApproved?.()
  }

  private async handleResponse(response: BrokerHeartbeatResponse): Promise<void> {
    if (this.state === 'stopped') return
    if (blockedBrokerField.read(response) !== null) return this.options.onOtherTimeline?.()
    switch (response.errorCode) {
      case ErrorCode.NONE:
        this.options.onResponse?.(response)
        this.isStorageRequested = storageRequestField.read(response) !== null
        this.requestedLogs = logEndsRequestField.read(response)?.partitions ?? []
        if (this.requestedLogs.length > 0) this.isHeartbeatQueued = true
        this.updateState(response)
        if (this.state === 'running' && this.options.isRegistrationIncomplete()) await this.tryToRegister(this.brokerEpoch)
        return
      case ErrorCode.STALE_BROKER_EPOCH:
      case ErrorCode.BROKER_ID_NOT_REGISTERED: {
        const error = await this.tryToRegister(this.brokerEpoch)
        if (error === null) this.isHeartbeatQueued = true
        this.logReregistration(error)
        return
      }
      case ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
        return this.logDenial('heartbeat')
      default:
        this.ports.log.write('warn', 'heartbeat-refused', `The controller rejected a heartbeat with ${errorName(response.errorCode)}`)
    }
  }

  private logDenial(request: 'registration' | 'heartbeat'): void {
    if (!this.rejectionLogLimiter.admit(this.ports.clock.mono())) return
    const message = `The controller rejected this broker's ${request} with CLUSTER_AUTHORIZATION_FAILED. ${superUsersRemedy}`
    this.ports.log.write('warn', request === 'heartbeat' ? 'heartbeat-refused' : 'registration-waits', message)
  }

  private logReregistration(error: number | null): void {
    if (error === null) this.rejectionLogLimiter.endInterval()
    else if (!this.rejectionLogLimiter.admit(this.ports.clock.mono())) return
    const outcome =
      error === null
        ? 'registered again'
        : `registering again failed (${errorName(error)}): ${fatalRegistrationErrors[error] ?? 'will retry'}`
    this.ports.log.write('warn', 'registration-lost', `The controller did not recognize this broker's epoch; ${outcome}`)
  }

  private updateState(response: BrokerHeartbeatResponse): void {
    if (this.state === 'shutting-down') {
      if (response.shouldShutDown) this.onShutdownApproved?.()
      return
    }
    if (response.isFenced) {
      if (this.state === 'running')
        this.ports.log.write(
          'warn',
          'broker-was-fenced',
          'The controller has fenced this broker. It leads no partitions until it has caught up.',
        )
      this.state = 'fenced'
      return
    }
    this.state = 'running'
    this.onRunning?.()
    this.onRunning = null
  }
}
