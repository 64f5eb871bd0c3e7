// Keeps a restore from filling a disk, which would stop the producers of all other topics.
import { formatBytes } from '../../base/format-bytes.ts'
import { sum } from '../../base/lists.ts'
import { type Millis, type NodeId, partitionName, type TopicPartition } from '../../base/units.ts'
import { Slots } from '../../base/concurrency/slots.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, isBrokerUnavailable } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import { briefWait } from '../brief-wait.ts'
import { partitionsByTopic } from '../log-dirs.ts'
import type { Finding } from './findings.ts'

export interface SpaceOptions {
  /** The bytes that the restore leaves free on each disk. */
  readonly keepFree?: number | undefined
  /** Turns the plan's refusal into a warning. The copy still leaves `keepFree`. */
  readonly skipSpaceCheck?: boolean | undefined
}

interface SizedTopic {
  readonly name: string
  readonly replicationFactor: number
  readonly partitionBytes: readonly number[]
}

interface Directory {
  readonly broker: NodeId
  readonly path: string
  /** Without the space that stays free. Infinity if unknown. */
  readonly usableBytes: number
  /** The requested partitions that it holds, by name. */
  readonly sizes: ReadonlyMap<string, number>
}

const keptFreeShare = 0.1
const keptFreeBytesMax = 2 * 1024 ** 3
const measurementAgeMsMax: Millis = 2_000
/** Long enough for tiering, retention or an operator to free space. */
const waitMsMax: Millis = 600_000

async function readDirectories(
  client: AdminClient,
  partitions: readonly TopicPartition[],
  { keepFree }: SpaceOptions,
): Promise<Directory[]> {
  const request = { topics: partitionsByTopic(partitions) }
  const read = async (broker: NodeId): Promise<Directory[]> => {
    const { results } = await client
      .toBroker(broker, apis.describeLogDirs, request, { ...briefWait(client), retry: false })
      .catch((error: unknown) => {
        if (isBrokerUnavailable(error)) return { results: [] }
        throw error
      })
    const known = results.filter((it) => it.totalBytes > 0)
    if (known.length === 0) return [{ broker, path: '', usableBytes: Infinity, sizes: new Map() }]
    return known.map(({ logDir, totalBytes, usableBytes, topics }) => ({
      broker,
      path: logDir,
      usableBytes: Math.max(0, usableBytes - (keepFree ?? Math.min(keptFreeBytesMax, totalBytes * keptFreeShare))),
      sizes: new Map(
        topics.flatMap((topic) => topic.partitions.map((it) => [partitionName(topic.name, it.partitionIndex), it.partitionSize])),
      ),
    }))
  }
  return (await Promise.all((await client.metadata([])).brokers.map((it) => read(it.nodeId)))).flat()
}

/** The controller places the replicas later, so this refuses only topics that fit under no placement. */
export async function diskFindings(client: AdminClient, topics: readonly SizedTopic[], options: SpaceOptions): Promise<Finding[]> {
  const partitions = topics.flatMap(({ name: topic, replicationFactor, partitionBytes }) =>
    partitionBytes.map((bytes, partition) => ({ topic, partition, bytes, replicationFactor })),
  )
  if (partitions.length === 0) return []
  const directories = await readDirectories(client, partitions, options)
  const brokers = new Set(directories.map((it) => it.broker))
  const missing = partitions.map(({ topic, partition, bytes, replicationFactor }) => {
    const copies = directories.flatMap((it) => it.sizes.get(partitionName(topic, partition)) ?? [])
    // Too few brokers are no lack of space. The controller refuses such a topic with its own reason.
    const replicas = Math.min(copies.length || replicationFactor, brokers.size)
    return { bytes: Math.max(0, bytes - Math.max(0, ...copies)), replicas }
  })
  const neededBytes = sum(missing, (it) => it.bytes * it.replicas)
  const usableBytes = sum(brokers, (broker) => {
    const sizes = directories.filter((it) => it.broker === broker).map((it) => it.usableBytes)
    const largest = Math.max(...sizes)
    // A broker holds at most one replica of a partition, in one directory.
    return Math.min(
      sum(sizes, (it) => it),
      sum(missing, (it) => (it.bytes <= largest ? it.bytes : 0)),
    )
  })
  if (neededBytes <= usableBytes) return []
  const disks = directories.filter((it) => it.usableBytes < Infinity).map((it) => `${formatBytes(it.usableBytes)} on broker ${it.broker}`)
  const isRefusal = options.skipSpaceCheck !== true
  const cause = `The replicas need ${formatBytes(neededBytes)}, and do not fit in the disk space above --keep-free: ${disks.join(', ')}.`
  const override = isRefusal ? ' If space becomes free during the copy, pass --skip-space-check.' : ''
  return [{ kind: 'disk-space', isRefusal, cause, remedy: `Add disk space, or restore fewer topics or replicas.${override}` }]
}

/** Delays an append while the disk of one of its replicas is nearly full. Followers count, so a leader cannot decide this. */
export class DiskGuard {
  private readonly client: AdminClient
  private readonly options: SpaceOptions
  private readonly admissions = new Slots(1)
  /** Every disk can take this much without a new measurement. */
  private budgetBytes = 0
  private measuredAt: Millis = -Infinity
  private bytesInFlight = 0
  /** By directory, so that its partitions do not each wait for the whole time. */
  private readonly fullSince = new Map<string, Millis>()

  constructor(client: AdminClient, options: SpaceOptions) {
    this.client = client
    this.options = options
  }

  async withSpace(at: TopicPartition & { onWaiting(reason: string): void }, bytes: number, append: () => Promise<void>): Promise<void> {
    for (;;) {
      const full = await this.admissions.run(() => this.admit(at, bytes))
      if (full === undefined) break
      const label = labelOf(full)
      const since = this.fullSince.getOrInsertComputed(label, () => this.now)
      const reason = `${label} is nearly full. Free disk space, or lower --keep-free.`
      if (this.now - since >= waitMsMax) throw new AdminError('KAFKA_STORAGE_ERROR', reason)
      at.onWaiting(reason)
      await this.client.sleep(measurementAgeMsMax)
    }
    await append().finally(() => (this.bytesInFlight -= bytes))
  }

  private get now(): Millis {
    return this.client.ports.clock.mono()
  }

  /** Returns a directory that lacks the space, or else reserves it. */
  private async admit(at: TopicPartition, bytes: number): Promise<Directory | undefined> {
    if (bytes > this.budgetBytes || this.now - this.measuredAt >= measurementAgeMsMax) {
      const unmeasured = this.bytesInFlight
      // In an outage the append does the waiting, and the next one measures again.
      const directories = await readDirectories(this.client, [at], this.options).catch((error: unknown) => {
        if (isBrokerUnavailable(error)) return []
        throw error
      })
      this.measuredAt = this.now
      // The other half is for indexes and for the producers of other topics.
      this.budgetBytes = directories.length === 0 ? 0 : (Math.min(...directories.map((it) => it.usableBytes)) - unmeasured) / 2
      const fits = (it: Directory): boolean => it.usableBytes >= bytes + unmeasured
      for (const it of directories.filter(fits)) this.fullSince.delete(labelOf(it))
      const full = directories.find((it) => it.sizes.size > 0 && !fits(it))
      if (full !== undefined) return full
    }
    this.budgetBytes -= bytes
    this.bytesInFlight += bytes
    return undefined
  }
}

function labelOf({ path, broker }: Directory): string {
  return `Log directory ${path} of broker ${broker}`
}
