import { closestName } from '../base/spelling.ts'
import type { ClusterErrorCode, ClusterError as PublicClusterError } from './index.ts'

export class ClusterError extends Error implements PublicClusterError {
  override readonly name = 'ClusterError'
  readonly code: ClusterErrorCode
  constructor(code: ClusterErrorCode, message: string, options?: ErrorOptions) {
    super(message, options)
    this.code = code
  }
}

/** A sentence to append to the message about an unknown name, or nothing if no candidate is close. */
export function suggestion(name: string, candidates: Iterable<string>): string {
  const close = closestName(name, candidates)
  return close === undefined ? '' : ` Did you mean ${JSON.stringify(close)}?`
}

export function counted(count: number, noun: string): string {
  return count === 1 ? `1 ${noun}` : `${count} ${noun}s`
}
