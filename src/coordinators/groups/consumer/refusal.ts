import type { ErrorName } from '../../../protocol/errors.ts'

/** A rejected request. Nothing was changed or written. */
export interface Refusal {
  readonly error: ErrorName
  /** Kafka's error message, for the client's log. */
  readonly message: string | null
}

export function refusal(error: ErrorName, message: string | null = null): Refusal {
  return { error, message }
}

export function isRefusal(outcome: object): outcome is Refusal {
  return 'error' in outcome
}

export function unknownMember(groupId: string, memberId: string): Refusal {
  return refusal('UNKNOWN_MEMBER_ID', `Member ${memberId} is not a member of group ${groupId}.`)
}
