// The rules for records that are sent to a queue or its timer topic. A queue refuses a delay that it cannot honour. A job that it has
// accepted must run, although its copies have further headers and another codec.
import { LogRateLimiter } from '../../../base/log-rate-limiter.ts'
import type { Clock, Log } from '../../../base/ports.ts'
import type { Millis, Timestamp, TopicPartition } from '../../../base/units.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { hasClusterAction } from '../../../network/server/authorization/access.ts'
import type { RequestContext } from '../../../network/server/handlers.ts'
import { decodeReservedHeaders } from '../../../protocol/queues/job-headers.ts'
import { jobHeadersMax } from '../../../protocol/queues/job-timers.ts'
import { jobTimeRefusal } from '../../../protocol/queues/job-times.ts'
import { retryIdOf } from '../../../protocol/queues/layout.ts'
import type { ProduceRules } from '../../../protocol/records/leader-checks.ts'
import type { RecordCheck } from '../../../protocol/records/record-checks.ts'
import { isNodeClientId } from '../../../protocol/senders.ts'
import type { ClusterClock } from '../../channels/cluster-clock.ts'
import { describeClient } from '../../client-state/clients.ts'
import { deadLetterTopicOfQueue, queueOfTimerTopic, timerTopicOfQueue } from '../../metadata/queues.ts'
import { rulesForJobCopies, timerBatchBytesMax } from '../../replicas/produce-rules.ts'

interface JobRulesDeps {
  readonly clock: Clock
  readonly log: Log
  readonly view: { readonly image: ClusterImage }
  readonly clusterClock: Pick<ClusterClock, 'latest'>
}

interface Sender {
  readonly context: RequestContext
  readonly transactionalId: string | null
}

const logIntervalMs: Millis = 60_000
const topicsPerIntervalMax = 20

export class JobRules {
  private readonly deps: JobRulesDeps
  private readonly limiter = new LogRateLimiter(logIntervalMs, topicsPerIntervalMax)

  constructor(deps: JobRulesDeps) {
    this.deps = deps
  }

  /** Gives timer records the cluster's time. Lifts the limits for a broker's copies of jobs, and checks the records of other senders. */
  apply(ofTopic: ProduceRules, target: TopicPartition, sender: Sender): ProduceRules {
    const { view, clusterClock } = this.deps
    const { image } = view
    const { topic } = target
    const { context } = sender
    const timedQueue = queueOfTimerTopic(image, topic)
    const rules = timedQueue === null ? ofTopic : { ...ofTopic, now: clusterClock.latest() }
    // The prefix spares ordinary producers the other checks.
    const isBroker = context.clientId.startsWith('broker-') && isNodeClientId(context.clientId) && hasClusterAction(context)
    if (isBroker && (timedQueue !== null || timerTopicOfQueue(image, topic) !== null)) return rulesForJobCopies(rules)
    if (timedQueue === null && deadLetterTopicOfQueue(image, topic) === null) return rules
    const checkRecord = this.timeCheck(timedQueue ?? topic, target, sender, rules.now)
    if (timedQueue === null) return { ...rules, checkRecord }
    const decompressedBatchBytes = Math.min(rules.decompressedBatchBytes ?? Infinity, timerBatchBytesMax)
    return { ...rules, decompressedBatchBytes, headersMax: jobHeadersMax, checkRecord }
  }

  private timeCheck(queue: string, { topic, partition }: TopicPartition, sender: Sender, now: Timestamp): RecordCheck | undefined {
    // `queue retry` sends a timer's stored time headers back, and one refusal would fail its transaction.
    if (sender.transactionalId === retryIdOf(queue)) return undefined
    const timerPartition = topic === queue ? null : partition
    return (bytes, headersAt, headerCount, timestamp) => {
      const headers = decodeReservedHeaders(bytes, headersAt, headerCount)
      if (headers.length === 0 && timerPartition === null) return null
      const refusal = jobTimeRefusal({ queue, timerPartition, headers, sentAt: Number(timestamp), now })
      if (refusal !== null) this.report(topic, sender, refusal)
      return refusal
    }
  }

  /** Some clients, such as kafkajs, do not show the message of a response. */
  private report(topic: string, { context }: Sender, refusal: string): void {
    const { clock, log } = this.deps
    if (this.limiter.admit(clock.mono(), topic))
      log.write('warn', 'job-delay-refused', `Refused a job for topic ${topic} from ${describeClient(context)}. ${refusal}`)
  }
}
