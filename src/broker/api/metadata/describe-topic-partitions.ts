import { NO_UUID } from '../../../base/units.ts'
import type { PartitionImage } from '../../../metadata/partition-image.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { accessOf } from '../../../network/server/authorization/access.ts'
import type { Handler, RequestOf, ResponseDraftOf } from '../../../network/server/handlers.ts'
import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import type { HandlerContext } from '../context.ts'
import { absentEntry, absentTopicError, partitionEntry } from './topic-entries.ts'

type TopicEntry = NonNullable<ResponseDraftOf<'describeTopicPartitions'>['topics']>[number]
type Cursor = { readonly topicName: string; readonly partitionIndex: number }

/**
 * DescribeTopicPartitions (75, KIP-966), following DescribeTopicPartitionsRequestHandler. Returns one page of partitions, sorted by topic
 * name, and a cursor. The page size is the lower of `max.request.partition.size.limit` and the client's limit. JavaScript's `<` compares
 * UTF-16 code units, as Java does.
 */
export function describeTopicPartitionsHandler(broker: HandlerContext): Handler<'describeTopicPartitions'> {
  return (request, context) => {
    if (!isCursorValid(request)) {
      return { topics: request.topics.map(({ name }) => absentEntry(name, NO_UUID, ErrorCode.INVALID_REQUEST)), nextCursor: null }
    }
    const all = request.topics.length === 0
    const access = accessOf(context)
    const { topic: rule } = apis.describeTopicPartitions.rules
    const wanted = wantedNames(broker, request)
    const denied = new Set(all ? [] : wanted.filter((name) => !access.authorize(rule, name)))
    const names = wanted.filter((name) => (all ? access.has(rule, name) : !denied.has(name)))
    const limit = Math.max(1, Math.min(broker.config.maxRequestPartitionSizeLimit, request.responsePartitionLimit))
    const page = new Page(broker, context.connection.listenerName, limit)
    const { cursor } = request
    for (const name of names) {
      const from = cursor !== null && cursor.topicName === name ? cursor.partitionIndex : 0
      if (!page.add(name, from, all)) break
    }
    const topics = page.topics.map((it) => ({ ...it, topicAuthorizedOperations: access.operations('Topic', it.name ?? '') }))
    const refused = [...denied].map((name) => ({ ...absentEntry(name, NO_UUID, ErrorCode.TOPIC_AUTHORIZATION_FAILED), isInternal: false }))
    return { topics: [...topics, ...refused], nextCursor: page.nextCursor }
  }
}

/** A cursor must point into a requested topic. */
function isCursorValid({ cursor, topics }: RequestOf<'describeTopicPartitions'>): boolean {
  if (cursor === null) return true
  return cursor.partitionIndex >= 0 && (topics.length === 0 || topics.some((it) => it.name === cursor.topicName))
}

function wantedNames(broker: HandlerContext, request: RequestOf<'describeTopicPartitions'>): readonly string[] {
  const { cursor } = request
  const names = new Set(request.topics.length === 0 ? broker.image.topics.names() : request.topics.map((it) => it.name))
  const sorted = [...names].sort((a, b) => (a < b ? -1 : 1))
  return cursor === null ? sorted : sorted.filter((name) => name >= cursor.topicName)
}

class Page {
  readonly topics: TopicEntry[] = []
  nextCursor: Cursor | null = null
  private readonly broker: HandlerContext
  private readonly listener: string
  private left: number

  constructor(broker: HandlerContext, listener: string, limit: number) {
    this.broker = broker
    this.listener = listener
    this.left = limit
  }

  /** Returns false, and sets `nextCursor`, when the page is full. */
  add(name: string, from: number, skipAbsent: boolean): boolean {
    if (this.left <= 0) {
      this.nextCursor = { topicName: name, partitionIndex: 0 }
      return false
    }
    const topic = this.broker.image.topics.byName(name)
    if (topic === undefined) {
      if (!skipAbsent) this.topics.push(absentEntry(name, NO_UUID, absentTopicError(name)))
      return true
    }
    const partitions = topic.partitions.slice(from, from + this.left).flatMap((it) => (it === undefined ? [] : [this.partition(it)]))
    this.left -= partitions.length
    this.topics.push({
      errorCode: ErrorCode.NONE,
      name,
      topicId: topic.id,
      isInternal: isInternalTopic(name),
      partitions,
    })
    const next = from + partitions.length
    if (next >= topic.partitions.length) return true
    this.nextCursor = { topicName: name, partitionIndex: next }
    return false
  }

  private partition(state: PartitionImage): NonNullable<TopicEntry['partitions']>[number] {
    const entry = partitionEntry(this.broker.image, state, { listener: this.listener, onlyReachable: false, reportsMissingListener: true })
    return { ...entry, eligibleLeaderReplicas: state.eligibleLeaderReplicas, lastKnownElr: state.lastKnownElr }
  }
}
