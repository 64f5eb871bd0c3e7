import type { LogEvent } from '../base/log-events.ts'
import type { LogLevel } from '../base/ports.ts'
import type { ServerConfig } from '../config/server-config.ts'
import type { DirectoryIdentity } from '../log/checkpoints.ts'
import type { ControllerStatus } from '../metadata/quorum/controller-status.ts'
import type { Failure } from './failures.ts'

/** The `workerData` of the controller thread. */
export interface ThreadStart {
  readonly config: ServerConfig
  /** The identity of the metadata log directory. */
  readonly identity: DirectoryIdentity
  /** `DescriptorBudget.counters` of the process. */
  readonly descriptorCounters: Int32Array
  /** `LogLevels.slots` of the process. */
  readonly logLevels: Int8Array
}

/** Messages from the controller thread to the main thread. */
export type FromController =
  | {
      readonly kind: 'log'
      readonly level: LogLevel
      readonly event: LogEvent
      readonly message: string
      readonly fields: Readonly<Record<string, string | number | boolean | null>>
    }
  | { readonly kind: 'started' }
  /** The main thread holds the cached log files, so only it can close them. */
  | { readonly kind: 'out-of-descriptors' }
  | { readonly kind: 'status'; readonly status: ControllerStatus | null }
  | { readonly kind: 'stopped' }
  | ({ readonly kind: 'failed' } & Failure)

/** Messages from the main thread to the controller thread. */
export interface ToController {
  readonly kind: 'stop' | 'status'
}
