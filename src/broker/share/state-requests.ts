import type { Millis, NodeId, Uuid } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { outcomeCountsField, withOutcomes } from '../../protocol/queues/outcome-fields.ts'
import type { Tagged } from '../../protocol/schema.ts'
import { failureReply, type ShareStateReply, type ShareStateRequest, successReply } from '../../coordinators/share/state/commands.ts'
import { coordinatorKeyOf, type StateWrite } from '../../coordinators/share/state/share-state.ts'
import { stateVersionOf, stateVersionTag } from '../../coordinators/share/state/state-version.ts'
import { finishedRangesTag } from '../../protocol/finished-ranges.ts'
import type { BrokerRequests } from '../channels/broker-channel.ts'
import { logEpochsOf, logEpochsTag } from '../../coordinators/share/state/log-epochs.ts'

type PartitionResult = Tagged & Partial<Omit<ShareStateReply, 'errorCode'>> & { readonly partition: number; readonly errorCode: number }

interface StateResponse {
  readonly results: readonly { readonly topicId: Uuid; readonly partitions: readonly PartitionResult[] }[]
}

/** Requests of one API and one group, each for a different partition. */
export interface StateRequestBatch {
  readonly api: ShareStateRequest['api']
  readonly groupId: string
  readonly requests: readonly ShareStateRequest[]
}

const missingResult = failureReply(ErrorCode.UNKNOWN_SERVER_ERROR, 'The share coordinator returned no result for this partition.')

/** Sends the batch to another broker as one request. Resolves with the replies in the order of the batch. Rejects with PeerError. */
export async function sendStateRequests(
  channel: BrokerRequests,
  brokerId: NodeId,
  batch: StateRequestBatch,
  timeoutMs: Millis,
): Promise<readonly ShareStateReply[]> {
  const { groupId, requests } = batch
  const { results } = await exchange(channel, brokerId, batch, { timeoutMs })
  const replies = new Map<string, ShareStateReply>()
  for (const { topicId, partitions } of results)
    for (const { partition, errorCode, ...fields } of partitions) {
      const version = stateVersionOf(fields)
      const logEpochs = logEpochsOf(fields)
      const outcomes = outcomeCountsField.read(fields)
      const reply = {
        ...successReply,
        ...fields,
        ...(version && { version }),
        ...(logEpochs && { logEpochs }),
        ...(outcomes && { outcomes }),
        errorCode: errorCode as ErrorCode,
      }
      replies.set(coordinatorKeyOf({ groupId, topicId, partition }), reply)
    }
  return requests.map(({ key }) => replies.get(coordinatorKeyOf(key)) ?? missingResult)
}

function exchange(
  channel: BrokerRequests,
  brokerId: NodeId,
  { api, groupId, requests }: StateRequestBatch,
  options: { readonly timeoutMs: Millis },
): Promise<StateResponse> {
  const byTopic = Map.groupBy(requests, (it) => it.key.topicId)
  const body = { groupId, topics: Array.from(byTopic, ([topicId, ofTopic]) => ({ topicId, partitions: ofTopic.map(partitionEntryOf) })) }
  switch (api) {
    case 'initialize':
      return channel.request(brokerId, apis.initializeShareGroupState, body, options)
    case 'read':
      return channel.request(brokerId, apis.readShareGroupState, body, options)
    case 'write':
      return channel.request(brokerId, apis.writeShareGroupState, body, options)
    case 'delete':
      return channel.request(brokerId, apis.deleteShareGroupState, body, options)
    case 'readSummary':
      return channel.request(brokerId, apis.readShareGroupStateSummary, body, options)
  }
}

/** Has the fields of every API's entry. The codec writes those of its own message. */
function partitionEntryOf(request: ShareStateRequest): StateWrite & Tagged & { readonly partition: number } {
  const entry = {
    partition: request.key.partition,
    stateEpoch: 0,
    leaderEpoch: 0,
    startOffset: 0,
    deliveryCompleteCount: -1,
    stateBatches: [],
  }
  switch (request.api) {
    case 'initialize':
      return {
        ...entry,
        ...request.state,
        ...logEpochsTag(request.state.logEpochs, finishedRangesTag(request.state.finished, stateVersionTag(request.state.version))),
      }
    case 'read':
      return { ...entry, leaderEpoch: request.leaderEpoch, ...logEpochsTag(request.logEpochs) }
    case 'write':
      return { ...entry, ...request.write, ...withOutcomes(request.write.outcomes, stateVersionTag(request.write.version)) }
    case 'delete':
      return { ...entry, ...stateVersionTag(request.version) }
    case 'readSummary':
      return entry
  }
}
