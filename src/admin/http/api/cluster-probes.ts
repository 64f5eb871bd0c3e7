import type { AdminClient } from '../../../network/client/admin-client.ts'
import { AdminError, hasCode } from '../../../network/client/admin-error.ts'
import type { MirrorHealth } from '../../health/mirror-findings.ts'
import { type ControllerHealth, probeBroker, readControllerHealth, readMirrors } from '../../health/read-state.ts'
import type { BrokerLogs } from '../../log-dirs.ts'
import { describeQuorum, type QuorumDescription, spareVoters } from '../../quorum.ts'
import { assert } from '../../../base/assert.ts'
import { RefreshedValue } from '../../../base/refreshed-value.ts'
import type { Millis, NodeId } from '../../../base/units.ts'
import type { BrokerImage } from '../../../metadata/brokers-image.ts'
import type { Caller } from '../access/caller.ts'
import type { ConsoleNode } from './context.ts'
import { ApiError } from './errors.ts'

/** A broker or quorum that takes longer counts as unavailable. */
const probeTimeoutMs: Millis = 2_000
const refreshAfterMs: Millis = 250
const expiresAfterMs: Millis = 10_000

export interface ProbeResults {
  /** Null without an active controller. */
  readonly quorum: QuorumDescription | null
  /** Empty if the active controller did not respond. */
  readonly controller: ControllerHealth
  readonly brokers: ReadonlyMap<NodeId, BrokerLogs>
  readonly mirrors: MirrorHealth
}

/**
 * The parts of the cluster's health that the metadata does not hold: whether the quorum and each broker respond.
 *
 * Callers share the results, which are equal for all users with DESCRIBE on the cluster. Each target has at most one probe in flight. While a
 * probe is slow, callers get the previous result, so a paused node delays only the first of a series of requests. Only requests start probes.
 */
export class ClusterProbes {
  /** The voters when the quorum last responded. */
  voters: readonly NodeId[]
  private readonly node: ConsoleNode
  private readonly quorum: RefreshedValue<QuorumDescription | null>
  private readonly controller: RefreshedValue<ControllerHealth>
  private readonly mirrors: RefreshedValue<MirrorHealth>
  /** A registration is replaced when its broker restarts or is fenced, which discards the result. */
  private readonly brokers = new WeakMap<BrokerImage, RefreshedValue<BrokerLogs>>()
  /** Set only while `read` starts probes, so that no credentials stay here. */
  private caller: Caller | null = null

  constructor(node: ConsoleNode) {
    this.node = node
    this.voters = node.config.zookeeper === null ? node.config.controllerQuorumVoters.map((it) => it.id) : []
    this.quorum = this.probe((admin) => this.describeQuorum(admin))
    this.controller = this.probe(probeController)
    this.mirrors = this.probe<MirrorHealth>(readMirrors)
  }

  /** The caller must have DESCRIBE on the cluster. */
  async read(caller: Caller, brokers: readonly BrokerImage[], hasMirrors: boolean): Promise<ProbeResults> {
    this.caller = caller
    const pending = [
      this.quorum.get(),
      this.controller.get(),
      Promise.all(brokers.map(async (it) => [it.id, await this.probeOf(it).get()] as const)),
      hasMirrors ? this.mirrors.get() : Promise.resolve({ links: [], topics: [] }),
    ] as const
    this.caller = null
    const [quorum, controller, logs, mirrors] = await Promise.all(pending)
    return { quorum, controller, brokers: new Map(logs), mirrors }
  }

  private probeOf(broker: BrokerImage): RefreshedValue<BrokerLogs> {
    const probe = this.brokers.getOrInsertComputed(broker, () =>
      this.probe((it) => probeBroker(it, broker.id, { timeoutMs: probeTimeoutMs })),
    )
    return probe
  }

  private probe<T>(ask: (admin: AdminClient) => Promise<T>): RefreshedValue<T> {
    const backoff = { retryBackoffMs: refreshAfterMs, retryBackoffMaxMs: refreshAfterMs }
    return new RefreshedValue(this.node.ports.clock, backoff, async () => {
      assert(this.caller !== null, 'only read starts a probe')
      const admin = this.caller.createAdmin()
      try {
        return { value: await ask(admin), refreshAfterMs, expiresAfterMs }
      } catch (error) {
        if (!(error instanceof AdminError)) throw error
        // Other users get this error too, so it must not pass for a problem with their own login.
        throw new ApiError(
          503,
          'BROKER_NOT_AVAILABLE',
          `Cannot read the state of the cluster (${error.code}). Retry, or use another broker.`,
        )
      } finally {
        admin.close()
      }
    })
  }

  private async describeQuorum(admin: AdminClient): Promise<QuorumDescription | null> {
    try {
      const quorum = await describeQuorum(admin, { timeoutMs: probeTimeoutMs })
      if (this.node.config.zookeeper === null) this.voters = quorum.voters.map((it) => it.id)
      // A leader that has just lost its majority still describes the quorum. A new one has yet to hear from its voters.
      const voters = quorum.voters.map((it) => ({ isCaughtUp: it.isCaughtUp || it.lastCaughtUpAgoMs === null }))
      return spareVoters(voters) < 0 ? null : quorum
    } catch (error) {
      if (!hasCode(error, 'NOT_CONTROLLER', 'UNREACHABLE')) throw error
      return null
    }
  }
}

async function probeController(admin: AdminClient): Promise<ControllerHealth> {
  try {
    return await readControllerHealth(admin, probeTimeoutMs)
  } catch (error) {
    if (!hasCode(error, 'NOT_CONTROLLER', 'UNREACHABLE', 'REQUEST_TIMED_OUT')) throw error
    return {}
  }
}
