// The running cluster as "odradek deploy" uses it. The checks are those of "node drain" and "node wait-in-sync".
import type { AclBinding } from '../../../admin/acl-bindings.ts'
import { listAcls } from '../../../admin/acls.ts'
import { type ClusterDefaults, readClusterDefaults } from '../../../admin/broker-settings.ts'
import { furtherBrokers, type HealthState, isInMaintenance, isUp } from '../../../admin/health/cluster-state.ts'
import { rollObstacles } from '../../../admin/health/evaluate.ts'
import { readHealthState, readRollState, withHosts } from '../../../admin/health/read-state.ts'
import { forecastRoll, type RollForecast } from '../../../admin/health/roll-forecast.ts'
import type { RecordLoss } from '../../../admin/loss/record-loss.ts'
import { countSettingLoss } from '../../../admin/loss/setting-loss.ts'
import { endMaintenance, startMaintenance } from '../../../admin/maintenance.ts'
import { findSyncProblem, planLeaderDrain, restoreLeaders } from '../../../admin/nodes.ts'
import type { ReportedRelease } from '../../../admin/old-releases.ts'
import { changeConfigs } from '../../../admin/propagation.ts'
import { releaseObstacles, type Support } from '../../../admin/release-support.ts'
import { readReportedReleases } from '../../../admin/releases.ts'
import { adminGroup } from '../../../admin/resources/admin-group.ts'
import { applyResources } from '../../../admin/resources/apply.ts'
import { previewSettings, type SettingFinding } from '../../../admin/setting-preview.ts'
import { messageOf } from '../../../base/log-text.ts'
import { type Millis, NO_NODE, type NodeId, type Timestamp } from '../../../base/units.ts'
import type { BrokerLayers } from '../../../config/layers.ts'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import { AdminError } from '../../../network/client/admin-error.ts'
import type { ConfigChange, ResourceChanges } from '../../../network/client/configs.ts'
import { CommandError, type Context } from '../../cluster/context.ts'
import { completeJoin } from '../../cluster/node-join.ts'
import type { NodeDescription } from '../description.ts'
import type { SettingChange } from '../merge-settings.ts'
import { clientListenerProblem } from '../hosts/relay.ts'
import type { Journal } from './journal.ts'
import type { ClusterView, RollCluster } from './roll.ts'

/** A run must be able to repair a cluster that is down, so a method that returns a string gives the reason for its failure. */
export interface AppliedCluster extends RollCluster {
  wallTime(): Timestamp
  /** Null if the cluster does not respond. */
  readDefaults(): Promise<ClusterDefaults | null>
  /** Rejects with an AdminError. */
  writeDefaults(changes: readonly SettingChange[]): Promise<void>
  validateDefaults(changes: readonly SettingChange[]): Promise<string | null>
  /** The changes must be valid. */
  previewDefaults(changes: readonly SettingChange[]): Promise<readonly SettingFinding[]>
  forecastRoll(minIsr: number): Promise<RollForecast | string>
  /** The obstacles to a change of the release. */
  checkRelease(target: Support, ignoredKeys: readonly string[]): Promise<readonly string[] | string>
  /** Only of the nodes that respond. */
  readReleases(): Promise<ReadonlyMap<NodeId, ReportedRelease>>
  /** Null if the cluster does not return them. */
  readAcls(): Promise<readonly AclBinding[] | null>
  grantAdmin(group: string): Promise<string | null>
  /** A null id stands for all brokers. */
  countLoss(id: NodeId | null, changes: readonly SettingChange[], layer: keyof BrokerLayers): Promise<RecordLoss>
}

export class LiveCluster implements AppliedCluster {
  private readonly context: Context
  private readonly client: AdminClient
  /** An interrupt does not cancel it. */
  private readonly cleanupClient: AdminClient
  private readonly directory: string
  private readonly clusterId: string
  private readonly journal: Journal
  /** Null for a completed join, and otherwise the reason to wait. */
  private readonly joins = new Map<NodeId, string | null>()
  /** The brokers whose address for clients worked before their restart. Hosts often cannot reach a load balancer. */
  private readonly servedClients = new Set<NodeId>()
  private isJoinRunning = false

  constructor(context: Context, directory: string, clusterId: string, journal: Journal) {
    this.context = context
    this.client = context.client
    this.cleanupClient = context.newClient()
    this.directory = directory
    this.clusterId = clusterId
    this.journal = journal
  }

  now(): Millis {
    return this.client.ports.clock.mono()
  }

  wallTime(): Timestamp {
    return this.client.ports.clock.wall()
  }

  sleep(ms: Millis): Promise<void> {
    return this.client.sleep(ms)
  }

  async observe(): Promise<ClusterView> {
    const state = await readRollState(this.client).catch(reasonOf)
    if (typeof state === 'string') {
      const stopObstacles = (id: NodeId) => rollObstacles(`${state}.`, id)
      return { controller: null, members: [], held: [], neededBrokers: () => [], stopObstacles, syncProblem: () => Promise.resolve(state) }
    }
    const { quorum, brokers, clusterId } = state
    if (clusterId !== this.clusterId)
      throw new CommandError(`${this.directory} describes cluster ${this.clusterId}, but the brokers belong to cluster ${clusterId}.`)
    const further = brokers.flatMap((it) => furtherBrokers(state, it.id))
    return {
      controller: quorum.kind === 'unavailable' ? null : quorum.leader,
      members: [...brokers.filter((it) => !further.includes(it)), ...(quorum.kind === 'kraft' ? quorum.voters : [])].map((it) => it.id),
      held: brokers.filter((it) => it.inMaintenance).map((it) => it.id),
      neededBrokers: (id) => furtherBrokers(state, id).flatMap((it) => (holdsReplicas(state, it.id) ? it.id : [])),
      stopObstacles: (id) => rollObstacles(state, id),
      syncProblem: async (node, count) => this.joinProblem(node) ?? (await this.hostProblem(state, node, count).catch(reasonOf)),
    }
  }

  private async hostProblem(state: HealthState, { id, roles }: NodeDescription, brokerCount: number): Promise<string | null> {
    if (roles.includes('broker') && !state.brokers.some((it) => it.id === id)) return 'it is not registered'
    // A broker that a lower `odradek.server.brokers` leaves out stays registered, without replicas.
    const further = furtherBrokers(state, id).filter((it) => isUp(it) || holdsReplicas(state, it.id))
    for (const broker of [id, ...further.map((it) => it.id)]) {
      const problem = await this.syncProblem(state, broker)
      if (problem !== null) return broker === id ? problem : `broker ${broker}: ${problem}`
    }
    return further.length + 1 < brokerCount ? `only ${further.length + 1} of its ${brokerCount} brokers are up` : null
  }

  private async syncProblem(state: HealthState, id: NodeId): Promise<string | null> {
    // A partition that waits for another broker says nothing about this one. A new disk cannot give any partition its leader back.
    const down = state.brokers.filter((it) => it.id !== id && !isUp(it))
    const partitions = state.partitions.filter(
      (it) => it.leader !== NO_NODE || !(this.joins.has(id) || down.some((other) => it.replicas.includes(other.id))),
    )
    const problem = await findSyncProblem(this.client, { ...state, partitions }, id)
    return problem ?? (this.servedClients.has(id) ? clientListenerProblem(this.client, id) : null)
  }

  /** A join runs in the background, so that the roll notices a crash. The quorum accepts one change of its voters at a time. */
  private joinProblem(node: NodeDescription): string | null {
    if (node.isJoining !== true || this.joins.get(node.id) === null) return null
    if (!this.isJoinRunning) {
      this.isJoinRunning = true
      void completeJoin(this.context, node, { cluster: this.directory })
        .then(() => null, messageOf)
        .then((problem) => {
          this.joins.set(node.id, problem)
          this.isJoinRunning = false
        })
    }
    return this.joins.get(node.id) ?? 'it is still joining'
  }

  /** Uses maintenance, because a plain drain that is killed leaves the replicas in another order. */
  drain(node: NodeId): Promise<string | null> {
    return forEachBroker(this.client, node, async (state, id) => {
      if ((await clientListenerProblem(this.client, id).catch(reasonOf)) === null) this.servedClients.add(id)
      if (isInMaintenance(state, id) || planLeaderDrain(state, id).length === 0) return
      await this.journal.update({ drained: [...new Set([...this.journal.state.drained, id])] })
      await startMaintenance(this.client, state, id)
    })
  }

  undrain(node: NodeId): Promise<string | null> {
    const { cleanupClient: client, journal } = this
    return forEachBroker(client, node, async (state, id) => {
      if (journal.state.drained.includes(id) && state.brokers.some((it) => it.id === id)) await endMaintenance(client, state, id)
      else if (!isInMaintenance(state, id)) await restoreLeaders(client, state, id)
      await journal.update({ drained: journal.state.drained.filter((it) => it !== id) })
    })
  }

  async readDefaults(): Promise<ClusterDefaults | null> {
    const defaults = await readClusterDefaults(this.client).catch(reasonOf)
    return typeof defaults === 'string' ? null : defaults
  }

  async readAcls(): Promise<readonly AclBinding[] | null> {
    const acls = await listAcls(this.client, [{}]).catch(reasonOf)
    return typeof acls === 'string' ? null : acls
  }

  grantAdmin(group: string): Promise<string | null> {
    return applyResources(this.client, { groups: [adminGroup(group)] }).then(() => null, reasonOf)
  }

  forecastRoll(minIsr: number): Promise<RollForecast | string> {
    return forecastRoll(this.client, minIsr).catch(reasonOf)
  }

  writeDefaults(changes: readonly SettingChange[]): Promise<void> {
    return changeConfigs(this.client, resourceOf(null, changes))
  }

  validateDefaults(changes: readonly SettingChange[]): Promise<string | null> {
    return changeConfigs(this.client, resourceOf(null, changes), { validateOnly: true }).then(() => null, reasonOf)
  }

  previewDefaults(changes: readonly SettingChange[]): Promise<readonly SettingFinding[]> {
    return previewSettings(this.client, [resourceOf(null, changes)])
  }

  checkRelease(target: Support, ignoredKeys: readonly string[]): Promise<readonly string[] | string> {
    return releaseObstacles(this.client, target, ignoredKeys).catch(reasonOf)
  }

  readReleases(): Promise<ReadonlyMap<NodeId, ReportedRelease>> {
    return readReportedReleases(this.client)
  }

  countLoss(id: NodeId | null, changes: readonly SettingChange[], layer: keyof BrokerLayers): Promise<RecordLoss> {
    return countSettingLoss(this.client, resourceOf(id, changes), layer)
  }
}

function resourceOf(id: NodeId | null, settings: readonly SettingChange[]): ResourceChanges {
  const changes = settings.map(({ name, after }): ConfigChange =>
    after === null ? { name, operation: 'delete' } : { name, operation: 'set', value: after },
  )
  return { type: 'broker', name: String(id ?? ''), changes }
}

function holdsReplicas({ partitions }: HealthState, id: NodeId): boolean {
  return partitions.some((it) => it.replicas.includes(id))
}

async function forEachBroker(client: AdminClient, node: NodeId, change: (state: HealthState, id: NodeId) => Promise<void>) {
  try {
    const state = await withHosts(client, await readHealthState(client))
    for (const id of [node, ...furtherBrokers(state, node).map((it) => it.id)]) await change(state, id)
    return null
  } catch (error) {
    return reasonOf(error)
  }
}

function reasonOf(error: unknown): string {
  if (!(error instanceof AdminError) || error.code === 'CANCELLED') throw error
  return error.message.replace(/\.$/, '')
}
