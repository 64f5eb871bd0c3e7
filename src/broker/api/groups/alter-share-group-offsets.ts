import { quoted } from '../../../base/log-text.ts'
import { type Offset, partitionName, type Uuid } from '../../../base/units.ts'
import { isWritable, mirrorOf } from '../../../metadata/mirrors.ts'
import type { Handler, RequestOf } from '../../../network/server/handlers.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { mirroredOffsetsField } from '../../../protocol/mirrored-offsets.ts'
import type { EndOffsets } from '../../lag/end-offsets.ts'
import type { GroupHandlersContext } from './context.ts'
import { groupCommand } from './group-command.ts'
import { isStaleCopy } from './offset-commit.ts'
import { hasShareGroups, unsupported } from './share-groups.ts'

type Request = RequestOf<'alterShareGroupOffsets'>

/**
 * AlterShareGroupOffsets (91), version 0. Responds when the share coordinators have stored the new start offsets.
 *
 * Unlike in Kafka, an offset past the end of its log is lowered to the end. Once the log had grown past it, nothing would show that the
 * group has skipped records.
 */
export function alterShareGroupOffsetsHandler(
  broker: GroupHandlersContext,
  endOffsets: Pick<EndOffsets, 'read'>,
): Handler<'alterShareGroupOffsets'> {
  return async (request, context) => {
    if (!hasShareGroups(broker)) return { ...unsupported, responses: [] }
    const { groupId } = request
    const ends = await endsOf(broker, endOffsets, request)
    const unknown = [...ends].find(([, end]) => end === undefined)?.[0]
    if (unknown !== undefined) {
      const errorMessage = `The end offset of ${unknown} is unknown, because its leader is not available.`
      // Admin clients retry after this error.
      return { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, errorMessage, responses: [] }
    }
    const named = request.topics.map((it) => ({ name: it.topicName }))
    if (isStaleCopy(broker, { ...request, topics: named })) return { errorCode: ErrorCode.INVALID_UPDATE_VERSION, responses: [] }
    const lowered: string[] = []
    const topics = request.topics.map(({ topicName, partitions }) => ({
      topicName,
      partitions: partitions.map((entry) => {
        const { partitionIndex, startOffset } = entry
        const name = partitionName(topicName, partitionIndex)
        const end = ends.get(name) ?? Infinity
        if (startOffset > end)
          lowered.push(`Offset ${startOffset} of share group ${quoted(groupId)} is out of range for ${name}, which ends at ${end}.`)
        return { ...entry, startOffset: Math.min(startOffset, end) }
      }),
    }))
    const response = await broker.groups.submit(groupId, groupCommand('alterShareGroupOffsets', { ...request, topics }, context))
    if (lowered.length > 0 && response.errorCode === ErrorCode.NONE) {
      const message = `${lowered[0]} Resetting the start offset to the end instead, in ${lowered.length} partition(s).`
      broker.log.write('warn', 'share-offset-out-of-range', message, { groupId })
    }
    return response
  }
}

/** By partition name, the end offsets that limit the request. Undefined if the leader did not respond. */
async function endsOf(
  { image }: GroupHandlersContext,
  endOffsets: Pick<EndOffsets, 'read'>,
  request: Request,
): Promise<ReadonlyMap<string, Offset | undefined>> {
  // The offsets of a mirror topic may arrive before their records.
  if (mirroredOffsetsField.read(request) !== null) return new Map()
  const wanted = new Map<Uuid, Set<number>>()
  const checked = new Map<string, readonly [Uuid, number]>()
  for (const { topicName, partitions } of request.topics) {
    const topic = image.topics.byName(topicName)
    if (topic === undefined || !isWritable(mirrorOf(image, topicName))) continue
    for (const { partitionIndex, startOffset } of partitions) {
      if (startOffset <= 0 || topic.partitions[partitionIndex] === undefined) continue
      wanted.set(topic.id, (wanted.get(topic.id) ?? new Set<number>()).add(partitionIndex))
      checked.set(partitionName(topicName, partitionIndex), [topic.id, partitionIndex])
    }
  }
  const endOf = await endOffsets.read(wanted)
  return new Map([...checked].map(([name, at]) => [name, endOf(...at)]))
}
