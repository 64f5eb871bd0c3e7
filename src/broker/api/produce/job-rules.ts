// A job that a queue has accepted must run, although its copies have further headers and another codec.
import type { ClusterImage } from '../../../metadata/image.ts'
import { hasClusterAction } from '../../../network/server/authorization/access.ts'
import type { RequestContext } from '../../../network/server/handlers.ts'
import { jobHeadersMax } from '../../../protocol/queues/job-timers.ts'
import type { ProduceRules } from '../../../protocol/records/leader-checks.ts'
import { isNodeClientId } from '../../../protocol/senders.ts'
import type { ClusterClock } from '../../channels/cluster-clock.ts'
import { queueOfTimerTopic, timerTopicOfQueue } from '../../metadata/queues.ts'
import { rulesForJobCopies, timerBatchBytesMax } from '../../replicas/produce-rules.ts'

interface JobRulesDeps {
  readonly image: ClusterImage
  readonly clusterClock: Pick<ClusterClock, 'latest'>
}

/** Gives timer records the cluster's time. Lifts the limits for a broker's copies of jobs, and bounds the size of other timer records. */
export function withJobRules(
  ofTopic: ProduceRules,
  { image, clusterClock }: JobRulesDeps,
  topic: string,
  context: RequestContext,
): ProduceRules {
  const isTimerTopic = queueOfTimerTopic(image, topic) !== null
  const rules = isTimerTopic ? { ...ofTopic, now: clusterClock.latest() } : ofTopic
  // The prefix spares ordinary producers the other checks.
  const isBroker = context.clientId.startsWith('broker-') && isNodeClientId(context.clientId) && hasClusterAction(context)
  if (isBroker && (isTimerTopic || timerTopicOfQueue(image, topic) !== null)) return rulesForJobCopies(rules)
  if (!isTimerTopic) return rules
  const decompressedBatchBytes = Math.min(rules.decompressedBatchBytes ?? Infinity, timerBatchBytesMax)
  return { ...rules, decompressedBatchBytes, headersMax: jobHeadersMax }
}
