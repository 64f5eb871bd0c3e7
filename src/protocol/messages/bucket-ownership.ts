// Odradek's own APIs for the ownership of a cluster's folder in the remote store. See docs/internals/tiered-storage.md.
import { bool, int16, int32, int64, message, string, structs } from '../schema.ts'

const firstVersion = { versions: '0', flexible: '0+' } as const
const outcome = { throttleTimeMs: int32('0+'), errorCode: int16('0+'), errorMessage: string('0+', { nullable: '0+', default: null }) }

export type OwnershipStep = 'check' | 'resume' | 'begin' | 'confirm' | 'branch' | 'take-over' | 'discarded' | 'adopt'

/** From a broker to the controller. */
export const updateBucketOwnershipRequest = message('UpdateBucketOwnershipRequest', 20_050, firstVersion, {
  step: string('0+'),
  /** A claim's token for `begin` and `confirm`, the current branch for `branch` and `discarded`, and an ownership for `adopt`. */
  subject: string('0+'),
  /** The claims that the broker has just listed. */
  listed: structs('0+', { generation: int32('0+'), branch: string('0+'), sequence: int64('0+'), token: string('0+') }),
})
export const updateBucketOwnershipResponse = message('UpdateBucketOwnershipResponse', 20_050, firstVersion, {
  ...outcome,
  /** After the step, as JSON. */
  ownership: string('0+'),
})

/** From an operator to any broker. */
export const resolveRemoteHistoryRequest = message('ResolveRemoteHistoryRequest', 20_051, firstVersion, {
  /** `take-over` or `discard`. */
  action: string('0+'),
  /** With `discard`, selects the records that this topic has lost, instead of the displaced histories. */
  topic: string('0+', { nullable: '0+', default: null }),
  validateOnly: bool('0+'),
})
export const resolveRemoteHistoryResponse = message('ResolveRemoteHistoryResponse', 20_051, firstVersion, {
  ...outcome,
  /** Empty if there is nothing to do. */
  histories: structs('0+', { name: string('0+') }),
  /** For `discard`, the offsets in the affected segments; -1 if they are not counted. */
  recordCount: int64('0+', { tag: 0, default: -1 }),
})
