import { chunked } from '../../base/grouped.ts'
import { type Millis, NEVER, type Offset } from '../../base/units.ts'
import { topicText } from '../../config/layers.ts'
import type { ClusterChanges } from '../../metadata/changes.ts'
import { type ConfigResource, ResourceType } from '../../metadata/configs-image.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { producerIdRangeStart } from '../../metadata/producer-id-ranges.ts'
import { recoveryOffsetOf } from '../../metadata/quorum-recovery.ts'
import { isLost, isRestored, savedResourceOf, topicLimitKeys } from '../../metadata/saved-settings.ts'
import { positionOf, timelineResource } from '../../metadata/timeline.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import type { NodeFinding } from '../../protocol/health-fields.ts'
import type { CopyId, SavedResource, SavedSettings } from '../../protocol/messages/restore-settings.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { type ControllerRequests, NoControllerError } from '../channels/controller-channel.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { RepeatingTask } from '../scheduling/repeating-task.ts'
import { parseSavedSettings, type SettingsCopy, SettingsFile } from './settings-file.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'view' | 'directories' | 'settings'>

export interface SettingsBackupDeps {
  readonly controller: ControllerRequests
  /** Whether the active controller is known to run Kafka. */
  readonly isUnsupported: () => boolean
  /** The broker no longer waits for the controller, although the metadata has not changed. */
  readonly onGivenUp: () => void
}

/** The pause between two copies grows with their size: about 2 s for 10,000 topics. */
const pauseMsMin: Millis = 100
const pauseBytesPerMs = 500
const requestTimeoutMs: Millis = 5_000
const resendMs: Millis = 1_000
/** A restored mirror state rewrites all partitions of its topic, and one request is one metadata batch. */
const partitionsPerRequestMax = 2_000
const resourcesPerRequestMax = 100

/**
 * Keeps a copy of the settings that decide which records are kept (decision 0161). If the metadata has lost the timeline of that copy, the
 * broker returns it to the controller before it opens a replica, and before it saves another.
 */
export class SettingsBackup {
  private readonly context: Context
  private readonly deps: SettingsBackupDeps
  private readonly files: readonly SettingsFile[]
  private readonly saveTask: RepeatingTask
  private readonly restoreTask: RepeatingTask
  /** The JSON of each topic, so that a change encodes only its own. */
  private readonly topicTexts = new Map<string, string>()
  private copy: SettingsCopy | null = null
  /** Set from the discovery of the loss until the next save. */
  private lost: { readonly id: CopyId; readonly settings: SavedSettings; isGivenUp: boolean } | null = null
  private nextSaveAt: Millis = 0
  private isChanged = false
  private lacksCopyForRecovery = false

  constructor(context: Context, deps: SettingsBackupDeps) {
    this.context = context
    this.deps = deps
    this.files = context.directories.map((it) => new SettingsFile(context.ports, it))
    this.saveTask = new RepeatingTask(context.ports, 'Saving the settings', () => Promise.resolve(this.save()))
    this.restoreTask = new RepeatingTask(context.ports, 'Restoring the settings', () => this.restore())
  }

  load(): void {
    const copies = this.files.flatMap((it) => it.read() ?? [])
    this.copy = copies.sort(({ position: a }, { position: b }) => b.generation - a.generation || b.offset - a.offset)[0] ?? null
  }

  /** Whether metadata that ends before `endOffset` may lack settings of the copy. */
  isMissingFrom(image: ClusterImage, endOffset: Offset): boolean {
    if (this.copy === null || !isLost(image, this.copy.position, endOffset)) return false
    const { position, text } = this.copy
    const settings = this.lost?.settings ?? parseSavedSettings(text)
    if (settings === null) return false
    this.lost ??= { id: { ...position, checksum: crc32c(Buffer.from(JSON.stringify(settings.resources))) }, settings, isGivenUp: false }
    return !this.lost.isGivenUp && !isRestored(image, this.lost.id)
  }

  /** Whether the broker may act on its view. If not, the copy is sent to the controller. */
  admitsView(): boolean {
    const { view, directories } = this.context
    if (this.isMissingFrom(view.image, view.appliedOffset + 1)) {
      this.restoreTask.wake()
      return false
    }
    this.lacksCopyForRecovery ||= this.copy === null && recoveryOffsetOf(view.image) !== null && directories.some((it) => it.logs.size > 0)
    return true
  }

  /** Call it when the broker acts on its view. `changes` is null if anything may have changed. */
  onMetadata(changes: ClusterChanges | null): void {
    if (changes === null) this.topicTexts.clear()
    else {
      const { configs, topicsCreated, topicsDeleted } = changes
      if (configs.length + topicsCreated.size + topicsDeleted.size === 0) return
      for (const { name } of [...configs, ...topicsCreated.values(), ...topicsDeleted.values()]) this.topicTexts.delete(name)
    }
    this.isChanged = true
    this.saveTask.wake(Math.max(0, this.nextSaveAt - this.context.ports.clock.mono()))
  }

  findings(): readonly NodeFinding[] {
    const { view, config } = this.context
    if (recoveryOffsetOf(view.image) === null) this.lacksCopyForRecovery = false
    if (!this.lacksCopyForRecovery) return []
    const message =
      `Broker ${config.nodeId} could not restore any settings. If no other broker could, check the retention, cleanup.policy, tiering ` +
      'and mirror state of every topic before you end the recovery.'
    return [{ kind: 'recovery-in-progress', message, nodes: [config.nodeId], partitions: [], isWarning: true }]
  }

  async close(): Promise<void> {
    this.restoreTask.stop()
    this.saveTask.stop()
    this.save()
    await Promise.all(this.files.map((it) => it.close()))
  }

  private save(): Millis {
    const { view, ports } = this.context
    if (view.isSuspended || !this.isChanged) return NEVER
    const text = this.encode()
    const position = positionOf(view.image, view.appliedOffset)
    if (this.copy?.text !== text || this.copy.position.generation !== position.generation || this.lost !== null)
      this.copy = { position, text }
    this.nextSaveAt = ports.clock.mono() + Math.max(pauseMsMin, text.length / pauseBytesPerMs)
    this.lost = null
    this.isChanged = false
    for (const file of this.files) file.write(this.copy)
    return NEVER
  }

  private encode(): string {
    const { view, settings } = this.context
    const { image } = view
    const textOf = (resource: ConfigResource): string => JSON.stringify(savedResourceOf(image, resource))
    // A broker without dynamic settings is listed too, because the lost timeline may have removed them.
    const configured = [...image.configs.all()].filter((it) => it.type === ResourceType.BROKER).map((it) => it.name)
    const brokers = new Set(['', ...Array.from(image.brokers.all(), (it) => String(it.id)), ...configured])
    brokers.delete(timelineResource.name)
    const resources = [...brokers].sort().map((name) => textOf({ type: ResourceType.BROKER, name }))
    for (const name of [...image.topics.names()].sort()) {
      const text = this.topicTexts.get(name) ?? textOf({ type: ResourceType.TOPIC, name })
      this.topicTexts.set(name, text)
      resources.push(text)
    }
    const inherited = topicLimitKeys.map((name) => ({ name, value: topicText(new Map(), settings.ofBroker(), name) ?? '-1' }))
    const range = producerIdRangeStart(image.nextProducerId)
    return `{"inherited":${JSON.stringify(inherited)},"producerIdRange":${range},"resources":[${resources.join()}]}`
  }

  private async restore(): Promise<Millis> {
    const { lost, deps } = this
    const { view, ports } = this.context
    if (lost === null || lost.isGivenUp || isRestored(view.image, lost.id)) return NEVER
    if (deps.isUnsupported()) {
      const message =
        "The metadata may lack changes of the topics' settings, and the active controller cannot restore them, because it runs Kafka. " +
        'Check the retention, cleanup.policy, tiering and mirror state of every topic'
      ports.log.write('error', 'settings-not-restored', message)
      lost.isGivenUp = this.lacksCopyForRecovery = true
      deps.onGivenUp()
      return NEVER
    }
    const problem = await this.send(lost.id, lost.settings)
    if (problem === null) {
      const message = `Sent the settings that this broker saved at metadata offset ${lost.id.offset} to the controller`
      ports.log.write('info', 'settings-restored', message)
    } else if (!this.restoreTask.isStopped) {
      const message = `This broker opens no replica until the controller has restored the lost settings; retries continue: ${problem}`
      ports.log.write('warn', 'settings-not-restored', message)
    }
    return resendMs
  }

  /** Returns the reason for a failure, or null. */
  private async send(id: CopyId, settings: SavedSettings): Promise<string | null> {
    const api = apis.restoreSettings
    const parts = [...chunked(settings.resources, resourcesPerRequestMax)].flatMap((it) => this.splitByPartitions(it))
    try {
      for (const resources of parts) {
        const request = { ...id, ...settings, resources, isLast: resources === parts.at(-1) }
        const options = { timeoutMs: requestTimeoutMs, errorOf: (it: { readonly errorCode: number }) => it.errorCode }
        const { errorCode, errorMessage } = await this.deps.controller.request(api, api.versionMax, request, options)
        if (errorCode !== ErrorCode.NONE) return errorMessage ?? errorName(errorCode)
      }
      return null
    } catch (error) {
      if (!(error instanceof NoControllerError)) throw error
      return error.message
    }
  }

  private splitByPartitions(resources: readonly SavedResource[]): (readonly SavedResource[])[] {
    const { topics } = this.context.view.image
    const partitions = resources.reduce((sum, it) => sum + (topics.byId(it.topicId)?.partitions.length ?? 0), 0)
    if (partitions <= partitionsPerRequestMax || resources.length === 1) return [resources]
    return [...chunked(resources, Math.ceil(resources.length / 2))].flatMap((it) => this.splitByPartitions(it))
  }
}
