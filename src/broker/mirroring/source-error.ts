import { messageOf } from '../../base/log-text.ts'
import type { MirrorProblem } from '../../metadata/mirrors.ts'
import { AdminError, hasCode, isBrokerUnavailable } from '../../network/client/admin-error.ts'
import { NoControllerError } from '../channels/controller-channel.ts'

export interface Problem {
  readonly problem: MirrorProblem
  readonly detail: string
}

/** A failure of mirroring with a named cause. Clients see the message, so it must contain no secret. */
export class SourceError extends Error {
  override readonly name = 'SourceError'
  readonly problem: MirrorProblem

  constructor(problem: MirrorProblem, detail: string) {
    super(detail)
    this.problem = problem
  }
}

/** False for a bug. */
export function isExpected(error: unknown): boolean {
  return error instanceof SourceError || error instanceof AdminError || error instanceof NoControllerError
}

/** An AdminError is attributed to the source. */
export function problemOf(error: unknown): Problem {
  return { problem: causeOf(error), detail: messageOf(error) }
}

function causeOf(error: unknown): MirrorProblem {
  if (error instanceof SourceError) return error.problem
  if (isBrokerUnavailable(error) || hasCode(error, 'WRONG_PROTOCOL', 'NETWORK_EXCEPTION')) return 'source-unreachable'
  if (!(error instanceof AdminError)) return 'local-error'
  if (error.code === 'AUTHENTICATION_FAILED') return 'authentication-failed'
  return error.code.endsWith('_AUTHORIZATION_FAILED') ? 'not-authorized' : 'source-error'
}
