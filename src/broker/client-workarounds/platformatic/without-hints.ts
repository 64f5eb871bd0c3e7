// Version 1 of @platformatic/kafka cannot skip tagged fields. It fails to parse a response with leader hints (KIP-951), and so never sees
// the error that would refresh its metadata. Version 2 ignores the hints.
import type { ResponseDraftOf } from '../../../network/server/handlers.ts'

export function fetchWithoutHints(response: ResponseDraftOf<'fetch'>): ResponseDraftOf<'fetch'> {
  const responses = (response.responses ?? []).map((it) => ({ ...it, partitions: (it.partitions ?? []).map(withoutHint) }))
  return { ...response, responses, nodeEndpoints: [] }
}

export function produceWithoutHints(response: ResponseDraftOf<'produce'>): ResponseDraftOf<'produce'> {
  const responses = (response.responses ?? []).map((it) => ({ ...it, partitionResponses: (it.partitionResponses ?? []).map(withoutHint) }))
  return { ...response, responses, nodeEndpoints: [] }
}

/** A tagged field with its default value is not encoded. */
function withoutHint<Partition extends object>(partition: Partition): Partition {
  return 'currentLeader' in partition ? { ...partition, currentLeader: { leaderId: -1, leaderEpoch: -1 } } : partition
}
