import { bundledTags } from './bundled-tags.ts'
import { TaggedField } from './tagged-field.ts'
import { array, bool, int16, int32, int64, structs, uuid } from './schema.ts'

/** The broker reads this many of the latest `formerMemberIds`. */
export const formerMembersMax = 8

const partitionFields = { topicId: uuid('0+'), partition: int32('0+') }

/** In every ShareFetch of the client's worker. It selects the rules of decision 0169 for the session. */
export const workerClaimsField = new TaggedField(bundledTags, 'WorkerClaims', {
  /** The worker's earlier sessions with this broker. It has not started their records, except those that it claims. */
  formerMemberIds: array('0+', 'string'),
  claims: structs('0+', {
    ...partitionFields,
    offset: int64('0+'),
    deliveryCount: int16('0+'),
    /** Of the record's batch. After an unclean election, the offset may belong to another record. */
    leaderEpoch: int32('0+'),
    /** Always false. `suspectRequestField` names the running suspect. */
    runsAlone: bool('0+'),
  }),
})

export const ClaimResult = { UNDECIDED: 0, GRANTED: 1, REFUSED: 2 } as const

/** In the response to a request with `workerClaimsField`. */
export const claimResultsField = new TaggedField(bundledTags, 'ClaimResults', {
  /** One ClaimResult for each claim. */
  results: array('0+', 'int8'),
  /** The acquired suspects: records that may have crashed their earlier workers. */
  mustRunAlone: structs('0+', { ...partitionFields, firstOffset: int64('0+'), lastOffset: int64('0+') }),
})

/** Beside `workerClaimsField`: the leader passes over the suspects that the worker cannot start. */
export const suspectRequestField = new TaggedField(bundledTags, 'SuspectRequest', {
  /** The worker has its process's permit, and the leader may give it one suspect. */
  takesOne: bool('0+'),
  /** The index of the claim for the process's running suspect, or -1. */
  runningClaim: int32('0+'),
})

/** Beside `claimResultsField`: whether suspects wait for a worker with the permit. */
export const suspectStatusField = new TaggedField(bundledTags, 'SuspectStatus', { areWaiting: bool('0+') })
