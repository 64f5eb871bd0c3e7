import { AdminError } from '../../../network/client/admin-error.ts'
import { type Problem, SourceError } from '../source-error.ts'

export interface LinkProblem extends Problem {
  /** Empty for a problem of the whole link. */
  readonly topic: string
}

/** Attributes the failure of a request to this cluster instead of the source. */
export function locally<T>(request: Promise<T>): Promise<T> {
  return request.catch((error: unknown) => {
    throw error instanceof AdminError ? new SourceError('local-error', error.message) : error
  })
}
