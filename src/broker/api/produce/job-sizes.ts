// A job that a queue has accepted must run, although its copies have further headers and another codec.
import type { ClusterImage } from '../../../metadata/image.ts'
import { hasClusterAction } from '../../../network/server/authorization/access.ts'
import type { RequestContext } from '../../../network/server/handlers.ts'
import { jobHeadersMax } from '../../../protocol/queues/job-timers.ts'
import type { ProduceRules } from '../../../protocol/records/leader-checks.ts'
import { isNodeClientId } from '../../../protocol/senders.ts'
import { queueOfTimerTopic, timerTopicOfQueue } from '../../metadata/queues.ts'
import { rulesForJobCopies, timerBatchBytesMax } from '../../replicas/produce-rules.ts'

/** Lifts the size limits for a broker's copies of jobs, and bounds the decoded size of other timer records. */
export function withJobSizes(rules: ProduceRules, image: ClusterImage, topic: string, context: RequestContext): ProduceRules {
  const isTimerTopic = queueOfTimerTopic(image, topic) !== null
  // The prefix spares ordinary producers the other checks.
  const isBroker = context.clientId.startsWith('broker-') && isNodeClientId(context.clientId) && hasClusterAction(context)
  if (isBroker && (isTimerTopic || timerTopicOfQueue(image, topic) !== null)) return rulesForJobCopies(rules)
  if (!isTimerTopic) return rules
  const decompressedBatchBytes = Math.min(rules.decompressedBatchBytes ?? Infinity, timerBatchBytesMax)
  return { ...rules, decompressedBatchBytes, headersMax: jobHeadersMax }
}
