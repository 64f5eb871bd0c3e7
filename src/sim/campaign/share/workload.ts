import type { Millis } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { DecodedRecord } from '../../../protocol/records/records.ts'
import { ask, createTopic } from '../../cluster-requests.ts'
import { checkRule } from '../../violation.ts'
import type { ClientContext } from '../clients/client.ts'
import { GroupLink } from '../clients/group-link.ts'
import { checkShareHistory, type DeadLetterRecord } from './checker.ts'
import { deadLetterTopic, shareGroup, type ShareOptions } from './options.ts'
import { ShareConsumer } from './share-consumer.ts'

/** the time that a recovered group may take without moving a start offset. */
const stallMsMax: Millis = 30_000
const pollMs: Millis = 250
const GROUP_RESOURCE = 32

/** The share group of one run. It consumes the topic that the run's producers fill. */
export class ShareWorkload {
  private readonly options: ShareOptions
  private readonly context: ClientContext
  private readonly replicationFactor: number
  private readonly consumers: readonly ShareConsumer[]
  private running: Promise<unknown> = Promise.resolve()

  constructor(options: ShareOptions, context: ClientContext, replicationFactor: number) {
    this.options = options
    this.context = context
    this.replicationFactor = replicationFactor
    this.consumers = sharePlacesOf(options).map((name) => new ShareConsumer(name, context, options.failureProbability))
  }

  /** Configures the group, and runs the consumers until they can fetch. Creating the coordinators' topics under faults can take a whole run. */
  async start(): Promise<void> {
    const { world } = this.context
    if (!this.options.createsDeadLetterTopicLate) await this.createDeadLetterTopic()
    const configs = Object.entries({
      'share.auto.offset.reset': 'earliest',
      'errors.deadletterqueue.topic.name': deadLetterTopic,
      'errors.deadletterqueue.copy.record.enable': 'true',
    }).map(([name, value]) => ({ name, value, configOperation: 0 }))
    const resources = [{ resourceType: GROUP_RESOURCE, resourceName: shareGroup, configs }]
    const [result] = (await ask(world, 1, apis.incrementalAlterConfigs, { resources, validateOnly: false })).responses
    if (result?.errorCode !== ErrorCode.NONE) throw new Error(`cannot configure the share group: ${result?.errorMessage}`)
    this.running = Promise.all(this.consumers.map((it) => it.run()))
    await world.until(() => this.consumers.some((it) => it.wasAssigned), stallMsMax)
  }

  stopDisruptions(): void {
    for (const consumer of this.consumers) consumer.failureProbability = 0
  }

  /** Call when the producers have stopped and the cluster has recovered. Lets the group complete every record. @throws Violation */
  async finish(pass: (ms: Millis) => Promise<void>): Promise<void> {
    const { world, topic, eventLog } = this.context
    if (this.options.createsDeadLetterTopicLate) await this.createDeadLetterTopic()
    const link = new GroupLink(world, shareGroup, 'operator', '', 0)
    const ends = this.partitions().map((partition) => (this.logOf(topic, partition).at(-1)?.offset ?? -1) + 1)
    const seen = new Set<string>()
    for (let movedAt = world.clock.mono(); ; await pass(pollMs)) {
      const body = { groups: [{ groupId: shareGroup, topics: [{ topicName: topic, partitions: this.partitions() }] }] }
      const response = await world.run(link.call(apis.describeShareGroupOffsets, body, { timeoutMs: 1_000 }))
      const found = response?.groups[0]?.topics[0]?.partitions ?? []
      if (found.length === 0) link.forget()
      const starts = ends.map((_end, partition) => found.find((it) => it.partitionIndex === partition)?.startOffset ?? -1)
      if (ends.every((end, partition) => end === 0 || starts[partition] === end)) break
      if (!seen.has(starts.join())) movedAt = world.clock.mono()
      seen.add(starts.join())
      const problem = (): string => `the start offsets stay at ${starts.join(', ')}; the logs end at ${ends.join(', ')}`
      checkRule(world.clock.mono() - movedAt < stallMsMax, 'Q-6', problem)
    }
    link.close()
    for (const consumer of this.consumers) consumer.stop()
    await world.run(this.running)
    eventLog.record('campaign', `the share group has completed ${ends.reduce((sum, end) => sum + end, 0)} records`)
  }

  /** Call after `finish`, when the cluster is idle. @throws Violation */
  check(): void {
    const { topic, eventLog } = this.context
    const records = this.partitions().flatMap((partition) =>
      this.logOf(topic, partition).map(({ offset, value }) => ({ partition, offset, value: String(value) })),
    )
    const deliveries = this.consumers.flatMap((it) => it.deliveries)
    const deadLetters = this.logOf(deadLetterTopic, 0).map(deadLetterOf)
    eventLog.record('campaign', `${deliveries.length} deliveries, ${deadLetters.length} dead letters`)
    checkShareHistory({ records, deliveries, deadLetters, deliveryCountLimit: this.options.deliveryCountLimit })
  }

  private async createDeadLetterTopic(): Promise<void> {
    await createTopic(this.context.world, deadLetterTopic, this.replicationFactor, { 'errors.deadletterqueue.group.enable': 'true' })
  }

  /** The partitions that the producers write to. */
  private partitions(): number[] {
    return Array.from({ length: this.context.partitions }, (_unused, partition) => partition)
  }

  private logOf(topic: string, partition: number): readonly DecodedRecord[] {
    const { world } = this.context
    return world.recordsOf(world.leaderOf(topic, partition), topic, partition)
  }
}

function deadLetterOf({ headers, value }: DecodedRecord): DeadLetterRecord {
  const header = (name: string): number => Number(String(headers.find((it) => it.key === `__dlq.errors.${name}`)?.value))
  return { partition: header('partition'), offset: header('offset'), deliveryCount: header('delivery.count'), value: String(value) }
}

/** The network locations that faults affect. */
export function sharePlacesOf(options: ShareOptions | null): readonly string[] {
  return Array.from({ length: options?.consumers ?? 0 }, (_unused, at) => `worker ${at + 1}`)
}
