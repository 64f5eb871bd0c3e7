// A fence admits transaction markers. A commit after it would report records as stored that the other site has aborted or never got.
import type { Millis, NodeId } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { check, hasCode, isRetriableError } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import type { MirrorTopic } from './describe-mirrors.ts'

/** A dead broker must not delay the next attempt at the others for long. */
const attemptMs: Millis = 4_000

/**
 * Asks each coordinator once to abort the transactions that are open in the fenced topics. The caller repeats it until none is open. A
 * coordinator that runs Kafka cannot do that, and ends its transactions at their timeout.
 */
export async function abortOpenTransactions(client: AdminClient, all: readonly MirrorTopic[]): Promise<void> {
  const topics = all
    .filter(({ state, partitions }) => state === 'fenced' && partitions.some((it) => it.lastStableOffset !== it.highWatermark))
    .map((it) => it.name)
  if (topics.length === 0) return
  const abortAt = async (broker: NodeId): Promise<void> => {
    try {
      const request = { copies: [], openOnly: true, topics, abort: true }
      const { errorCode } = await client.toBroker(broker, apis.moveTransactions, request, { retry: false, timeoutMs: attemptMs })
      check(errorCode, `abort the open transactions on broker ${broker}`)
    } catch (error) {
      if (!isRetriableError(error) && !hasCode(error, 'UNSUPPORTED_VERSION', 'CONCURRENT_TRANSACTIONS')) throw error
    }
  }
  await Promise.all((await client.metadata([])).brokers.map((it) => abortAt(it.nodeId)))
}
