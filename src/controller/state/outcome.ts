import { ErrorCode, type ErrorName } from '../../protocol/errors.ts'

/** The result of one item of a request. Errors are values, not exceptions. */
export interface Outcome {
  readonly errorCode: number
  readonly errorMessage: string | null
}

export const done: Outcome = { errorCode: ErrorCode.NONE, errorMessage: null }

/** In characters. A message may quote the request, and one over 32,767 bytes cannot be encoded, which would close the connection. */
const messageLengthMax = 1_000

export function refused(error: ErrorName, message: string | null = null): Outcome {
  return { errorCode: ErrorCode[error], errorMessage: message?.slice(0, messageLengthMax) ?? null }
}

export function isRefused(outcome: Outcome): boolean {
  return outcome.errorCode !== ErrorCode.NONE
}
