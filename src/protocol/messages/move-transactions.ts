import { array, bool, int16, int32, int64, message, string, type StructOf, structs } from '../schema.ts'

const firstVersion = { versions: '0', flexible: '0+' } as const

/** The latest producer of a transactional id. `__transaction_state` stores this too, so new fields must be tagged. */
export const ownerFields = {
  producerId: int64('0+'),
  producerEpoch: int16('0+'),
  /** The id and epoch of that producer if it has missed the response to its last epoch bump. */
  previousProducerId: int64('0+'),
  lastProducerEpoch: int16('0+'),
  /** The id of the other site's producer that it replaced, or -1. */
  replacedProducerId: int64('0+'),
  timeoutMs: int32('0+'),
  /** Its last transaction committed. */
  isCommitted: bool('0+'),
  lastUpdateTimestamp: int64('0+'),
}
export type Owner = StructOf<typeof ownerFields>

const listedFields = {
  transactionalId: string('0+'),
  ...ownerFields,
  /** Of the open transaction. */
  startTimestamp: int64('0+'),
  ageMs: int64('0+'),
  topics: array('0+', 'string'),
  /** The partitions of `topics`. */
  partitionsByTopic: structs('0+', { topic: string('0+'), partitions: array('0+', 'int32') }, { tag: 0 }),
}
export type ListedOwner = StructOf<typeof listedFields>

const filterFields = {
  openOnly: bool('0+', { default: false }),
  /** The open transaction includes one of these. */
  topics: array('0+', 'string', { nullable: '0+', default: null }),
  changedWithinMs: int64('0+', { default: -1 }),
  usedProducerId: int64('0+', { default: -1 }),
}
export type OwnerFilters = StructOf<typeof filterFields>

const listingFields = {
  /** Of `__transaction_state`: the number of partitions, and those that this broker has listed. */
  partitionCount: int32('0+'),
  partitions: array('0+', 'int32'),
  owners: structs('0+', listedFields),
}
export type OwnerListing = StructOf<typeof listingFields>

/** Null unless the listings of a cluster's brokers cover every partition. */
export function allOwners(listings: readonly OwnerListing[]): ListedOwner[] | null {
  const listed = new Set(listings.flatMap((it) => it.partitions))
  return listings.some((it) => it.partitionCount > listed.size) ? null : listings.flatMap((it) => it.owners)
}

/** Odradek's own API, with which a link reads, aborts and stores transactions at a coordinator (decision 0086). */
export const moveTransactionsRequest = message('MoveTransactionsRequest', 20_063, firstVersion, {
  ...filterFields,
  /** Aborts the listed transactions without fencing their producers. */
  abort: bool('0+', { default: false }),
  /** The source's transactional ids, for this broker to store. With any of these, nothing is listed. */
  copies: structs('0+', { transactionalId: string('0+'), ...ownerFields }),
  /** The source is fenced, and the mirrors are complete. */
  isFinal: bool('0+', { default: false }),
})
export const moveTransactionsResponse = message('MoveTransactionsResponse', 20_063, firstVersion, {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  ...listingFields,
})
