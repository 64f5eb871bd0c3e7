import type { NodeId, Timestamp } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { type ListedSetAside, listSetAsideField, setAsideLogsField, type SetAsideRange } from '../../protocol/set-aside.ts'
import { describeCluster } from '../cluster.ts'
import { listInLogDirs } from '../log-dirs.ts'

export interface SetAsideCopy {
  readonly broker: NodeId
  readonly path: string
}

/** One range of one partition. The copies of several replicas are one entry if their offsets and last leader epoch agree. */
export interface SetAsideEntry extends Omit<SetAsideRange, 'unknownTags'> {
  /** Derived from the range, so it is the same in every listing. */
  readonly id: string
  readonly reason: string
  /** 0 if unknown. */
  readonly setAsideAt: Timestamp
  /** A complete replica has replaced this copy, which expires by itself. */
  readonly isReplaced: boolean
  readonly copies: readonly SetAsideCopy[]
}

export interface SetAsideList {
  /** By topic, partition and offset. */
  readonly entries: readonly SetAsideEntry[]
  /** Brokers that may have more: they are down, have an offline log directory, or run Kafka. */
  readonly unavailable: readonly NodeId[]
}

type BrokerLog = ListedSetAside & SetAsideCopy

export async function listSetAside(client: AdminClient): Promise<SetAsideList> {
  const brokers = (await describeCluster(client)).brokers.map((it) => it.id).sort((a, b) => a - b)
  const lists = await Promise.all(brokers.map((it) => listOnBroker(client, it)))
  const byRange = Map.groupBy(
    lists.flatMap((it) => it.items),
    (it) => JSON.stringify([it.topic, it.topicId, it.partition, it.startOffset, it.endOffset, it.lastEpoch, it.isReplaced]),
  )
  const entries = [...byRange].map(([range, logs]) => entryOf(range, logs))
  entries.sort(
    (a, b) => a.topic.localeCompare(b.topic) || a.partition - b.partition || a.startOffset - b.startOffset || b.endOffset - a.endOffset,
  )
  return { entries, unavailable: brokers.filter((_, at) => lists[at]?.isWhole !== true) }
}

function entryOf(range: string, logs: readonly BrokerLog[]): SetAsideEntry {
  const first = logs.reduce((a, b) => (b.setAsideAt < a.setAsideAt ? b : a))
  const { topic, topicId, partition, startOffset, endOffset, lastEpoch, sizeBytes, reason, setAsideAt, isReplaced } = first
  const id = crc32c(Buffer.from(range)).toString(16).padStart(8, '0')
  const copies = logs.map(({ broker, path }) => ({ broker, path }))
  return { id, topic, topicId, partition, startOffset, endOffset, lastEpoch, sizeBytes, reason, setAsideAt, isReplaced, copies }
}

function listOnBroker(client: AdminClient, broker: NodeId) {
  return listInLogDirs(client, broker, {
    action: 'list set-aside records',
    // Version 1 has no tagged fields.
    field: (version) => (version >= 2 ? listSetAsideField.write({}) : {}),
    read: (response) => setAsideLogsField.read(response)?.logs,
  })
}
