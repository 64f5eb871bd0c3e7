import type { OdradekError } from '../base/odradek-error.ts'
import type { ClientEvent } from './types.ts'

/** The client's two outputs beside the results of calls. Neither throws. */
export interface Reporter {
  /** For monitoring. */
  readonly emit: (event: ClientEvent) => void
  /** For a problem that needs a person, and that no call reports. It may be called for every repetition. */
  readonly onError: (error: OdradekError) => void
}
