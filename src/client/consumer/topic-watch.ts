import type { Millis } from '../../base/units.ts'
import { brokerError } from '../../network/client/admin-error.ts'
import type { ClusterView } from '../../network/client/cluster-view.ts'
import { ErrorCode, isRetriable } from '../../protocol/errors.ts'
import type { Reporter } from '../events.ts'
import { Retries } from './retries.ts'
import type { Wakeup } from '../../base/concurrency/wakeup.ts'

const refreshMs = { missingTopic: 500, otherwise: 5_000 }
const missingTopicQuietMs: Millis = 10_000

/** Notices new topics and partitions also while nothing is fetched, and reports the topics that cannot be read. */
export async function watchTopics(
  view: ClusterView,
  reporter: Reporter,
  topics: readonly string[],
  wakeup: Wakeup,
  isClosed: () => boolean,
): Promise<void> {
  const { clock } = view.client.ports
  const retries = new Retries(clock, reporter)
  let completeAt = clock.mono()
  while (!isClosed()) {
    const refusal = await view.refresh().catch((error: unknown) => error)
    if (isClosed()) return
    const failure = refusal ?? view.failure
    if (failure === null) retries.onSuccess()
    const failurePauseMs = failure === null ? null : retries.onFailure(failure)
    const codes = topics.map((topic) => ({ topic, code: view.topic(topic)?.errorCode ?? ErrorCode.NONE }))
    const missing = codes.filter((it) => it.code !== ErrorCode.NONE)
    if (missing.length === 0) completeAt = clock.mono()
    const isLasting = clock.mono() - completeAt >= missingTopicQuietMs
    for (const { topic, code } of missing) if (isLasting || !isRetriable(code)) reporter.onError(brokerError(code, `read topic ${topic}`))
    const pauseMs = missing.length > 0 && !isLasting ? refreshMs.missingTopic : refreshMs.otherwise
    await wakeup.until(isClosed, failurePauseMs ?? pauseMs)
  }
}
