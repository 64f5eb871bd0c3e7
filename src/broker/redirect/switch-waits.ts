import type { Clock } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { ServerConnection } from '../../network/server/connection.ts'
import type { ConnectionContext, HandlerRequest, RequestContext } from '../../network/server/handlers.ts'
import { type ApiName, apis } from '../../protocol/apis.ts'
import { mayBeKafkajs } from '../api/kafkajs-recognition.ts'

/** Below the shortest session timeout, because heartbeats queue behind a waiting commit. */
const waitMsMax: Millis = 5_000

const writeApis: readonly ApiName[] = [
  'produce',
  'deleteRecords',
  'offsetCommit',
  'offsetDelete',
  'deleteGroups',
  'shareFetch',
  'shareAcknowledge',
  'alterShareGroupOffsets',
  'deleteShareGroupOffsets',
  'initProducerId',
  'addPartitionsToTxn',
  'addOffsetsToTxn',
  'txnOffsetCommit',
  'endTxn',
  'createTopics',
  'createPartitions',
  'deleteTopics',
]
/** The requests that change what a promotion copies. */
export const writeKeys: ReadonlySet<number> = new Set(writeApis.map((name) => apis[name].key))

/**
 * Whether the client starts its next unit of work only after this response. Delaying the response stops the client between two units,
 * where it can move without an aborted transaction. A `send()` of kafkajs is such a unit too: if only some brokers acknowledge their parts,
 * it sends all parts to the destination again.
 */
export function endsUnitOfWork(name: ApiName, request: HandlerRequest<ApiName>, context: RequestContext): boolean {
  if (name !== 'produce') return name === 'endTxn'
  return mayBeKafkajs('produce', context) && 'acks' in request && request.acks !== 0 && !request.transactionalId
}

/** The requests and responses that wait for the outcome of a promotion. Waiting uses up none of a client's retries. */
export class SwitchWaits {
  private readonly clock: Clock
  private readonly waiters = new Set<(isReleased: boolean) => void>()
  private readonly counts = new WeakMap<ConnectionContext, number>()

  constructor(clock: Clock) {
    this.clock = clock
  }

  /** Resolves with true at the release, or with false before the client would time out. */
  wait(request: HandlerRequest<ApiName>, { connection }: RequestContext): Promise<boolean> {
    const count = (change: number): void => void this.counts.set(connection, (this.counts.get(connection) ?? 0) + change)
    const waitMs = 'timeoutMs' in request && request.timeoutMs > 0 ? Math.min(waitMsMax, request.timeoutMs / 2) : waitMsMax
    return new Promise((resolve) => {
      const finish = (isReleased: boolean): void => {
        timer.cancel()
        this.waiters.delete(finish)
        count(-1)
        resolve(isReleased)
      }
      const timer = this.clock.after(waitMs, () => finish(false))
      this.waiters.add(finish)
      count(1)
    })
  }

  /** Ends every wait. With false, as if it had timed out. */
  end(isReleased: boolean): void {
    for (const finish of this.waiters) finish(isReleased)
  }

  /** Whether a write of this connection has passed the redirect stage, and has no result yet. */
  isWriting(connection: ServerConnection): boolean {
    return connection.waitingApiKeys().filter((key) => writeKeys.has(key)).length > (this.counts.get(connection) ?? 0)
  }
}
