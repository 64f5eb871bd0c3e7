import { addTo } from '../../base/grouped.ts'
import type { Log } from '../../base/ports.ts'
import type { NodeId, Offset } from '../../base/units.ts'
import { takesEffect } from '../../config/ineffective-configs.ts'
import { type ConfigResource, ResourceType } from '../../metadata/configs-image.ts'
import type { MetadataRecord } from '../../metadata/record-types.ts'
import type { CommittedBatch, MetadataSnapshot } from '../../metadata/quorum/metadata-quorum.ts'
import type { BrokerContext } from '../broker-context.ts'
import type { GroupCoordinator } from '../coordinators/group-coordinator.ts'
import type { StartupGate } from '../listeners/startup-gate.ts'
import type { ReplicaManager } from '../replicas/replica-manager.ts'
import { advancesFailover, startsFailover } from './failover-progress.ts'
import type { HistoryRecorder } from './history-recorder.ts'
import type { BrokerLifecycle } from './lifecycle.ts'
import { type MetadataLoaderOptions, MetadataLoader } from './metadata-loader.ts'
import type { MetadataView } from './metadata-view.ts'
import { hasRegistration } from './registration.ts'
import { isControllerKey } from '../../metadata/controller-keys.ts'
import { moveStarts } from '../../metadata/history-entry.ts'

export interface MetadataSubscribers {
  readonly replicas: ReplicaManager
  readonly groups: GroupCoordinator
  /** Opens once this broker's replicas are open. */
  readonly gate: StartupGate
}

/** Applies committed metadata to the view, then publishes the changes to the other subsystems (Kafka's BrokerMetadataPublisher). */
export class MetadataPublisher {
  private readonly log: Log
  private readonly view: MetadataView
  private readonly history: HistoryRecorder
  private readonly lifecycle: BrokerLifecycle
  private readonly subscribers: () => MetadataSubscribers
  private readonly loader: MetadataLoader
  private replicasState: 'waiting' | 'starting' | 'started' = 'waiting'

  constructor(
    { ports: { clock, log }, view, history }: Pick<BrokerContext, 'ports' | 'view' | 'history'>,
    lifecycle: BrokerLifecycle,
    subscribers: () => MetadataSubscribers,
    options: MetadataLoaderOptions,
  ) {
    this.log = log
    this.view = view
    this.history = history
    this.lifecycle = lifecycle
    this.subscribers = subscribers
    this.loader = new MetadataLoader(clock, (batch, records) => this.apply(batch, records), options)
  }

  /** The offset up to which the broker has acted on the metadata; -1 until its replicas are open. */
  get publishedOffset(): Offset {
    return this.replicasState === 'started' ? this.view.appliedOffset : -1
  }

  onCommitted(batch: CommittedBatch): void {
    this.loader.enqueue(batch)
  }

  onSnapshot(snapshot: MetadataSnapshot): void {
    const { view, lifecycle } = this
    const { replicas, groups } = this.subscribers()
    this.loader.clear()
    const namesBefore = [...view.image.topics.names()]
    const imageBefore = view.image
    view.replaceWith(snapshot)
    this.history.onSnapshot(snapshot, imageBefore, view.image)
    groups.onMetadataReplaced(namesBefore)
    if (this.replicasState !== 'waiting') replicas.hosted.resync()
    this.maybeStartReplicas()
    lifecycle.onMetadataApplied(false)
  }

  /** Starts the replicas once the metadata includes this broker's registration. Older metadata may have stale assignments. */
  maybeStartReplicas(): void {
    const { view, lifecycle } = this
    if (this.replicasState !== 'waiting' || lifecycle.brokerEpoch < 0 || view.appliedOffset < lifecycle.brokerEpoch) return
    if (!hasRegistration(view.image, view.config.nodeId, lifecycle.brokerEpoch)) return
    this.replicasState = 'starting'
    if (view.acls !== null) view.acls.authorizer.isLoaded = true
    void this.startReplicas()
  }

  stop(): void {
    this.loader.clear()
  }

  private apply(batch: CommittedBatch, records: readonly MetadataRecord[]): void {
    const { view, lifecycle } = this
    const { replicas, groups } = this.subscribers()
    const cordonedBefore = view.cordonedLogDirs
    const changes = view.apply(batch.lastOffset, records)
    this.history.onBatch(batch, changes, moveStarts(changes, view.image))
    if (startsFailover(changes)) lifecycle.onFailoverStarted()
    if (lifecycle.state === 'shutting-down' && advancesFailover(changes, view.image)) lifecycle.onShutdownProgress()
    if (this.replicasState !== 'waiting') {
      replicas.hosted.apply(changes)
      warnAboutIneffectiveConfigs(this.log, view.config.nodeId, records)
      for (const id of changes.brokers.keys()) replicas.fetchers.onBrokerChanged(id)
    }
    groups.onMetadata(changes)
    this.maybeStartReplicas()
    lifecycle.onMetadataApplied([...changes.brokers.values()].some(({ after }) => after?.inControlledShutdown === true))
    if (view.cordonedLogDirs.join() !== cordonedBefore.join()) lifecycle.onCordonedDirectoriesChanged()
  }

  private async startReplicas(): Promise<void> {
    const { replicas, gate } = this.subscribers()
    await replicas.start()
    this.replicasState = 'started'
    gate.open()
    this.lifecycle.onMetadataApplied(false)
  }
}

/** Logs one warning for each config without effect that a batch of metadata sets. Values are left out, because they may be secrets. */
function warnAboutIneffectiveConfigs(log: Log, brokerId: NodeId, records: readonly MetadataRecord[]): void {
  const resourcesByConfig = new Map<string, ConfigResource[]>()
  for (const record of records) {
    if (record.type !== 'config' || record.message.value === null || isControllerKey(record.message.name)) continue
    const { resourceType, resourceName, name } = record.message
    const resource = { type: resourceType, name: resourceName }
    const isOtherBroker = resource.type === ResourceType.BROKER && resource.name !== '' && resource.name !== String(brokerId)
    if (!isOtherBroker && !takesEffect(resource, name)) addTo(resourcesByConfig, name, resource)
  }
  for (const [name, [first, ...others]] of resourcesByConfig) {
    if (first === undefined) continue
    const owners = others.length === 0 ? resourceLabel(first) : `${resourceLabel(first)} and ${others.length} more`
    log.write('warn', 'dynamic-config-without-effect', `The dynamic config ${name} of ${owners} is stored, but has no effect in Odradek.`)
  }
}

function resourceLabel({ type, name }: ConfigResource): string {
  if (type === ResourceType.BROKER) return name === '' ? 'all brokers' : `broker ${name}`
  if (type === ResourceType.TOPIC) return `topic ${name}`
  return type === ResourceType.GROUP ? `group ${name}` : `client metrics subscription ${name}`
}
