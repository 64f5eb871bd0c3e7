// The rights on a queue's parts that follow from rights on its topic and group, or from being a broker.
import { acceptsDeadLetters } from '../../../config/dead-letter-configs.ts'
import type { ConfigLayer } from '../../../config/primitives.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { deadLetterPrefixIn, groupAsPart, hasQueueGroup, type Part, topicAsPart } from '../../../metadata/queue-parts.ts'
import type { Operation, Resource } from '../../../protocol/access-rules.ts'
import { timerTopicSuffix } from '../../../protocol/queues/job-timers.ts'
import { CLUSTER_NAME } from './acl.ts'

/** Whether an ACL on that resource itself allows the operation to the requester. */
export type HasAcl = (operation: Operation, resource: Resource, name: string) => boolean

/** A broker creates the timer topic, moves its jobs and counts the dead ones. `isWrittenByBrokers` covers the other topics. */
const brokerOperations: Readonly<Record<Part['kind'], readonly Operation[]>> = {
  timerTopic: ['CREATE', 'READ', 'WRITE', 'DESCRIBE'],
  deadLetterTopic: [],
  movers: ['READ', 'WRITE', 'DESCRIBE'],
  retry: ['DESCRIBE'],
}
/** `queue create` checks and creates the parts before the queue exists. */
const creationOperations: readonly Operation[] = ['CREATE', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS']
/** The controller performs these after their authorization. By then, another application may have created a missing topic. */
const changeOperations: readonly Operation[] = ['DELETE', 'ALTER', 'ALTER_CONFIGS']
/** The id of a retry is its group's id. That of a mover starts with its group's id. */
const transactionalIdPattern = /^[^:]+:(?:retry$|timers(?=-|$))/

/**
 * Caches nothing, so each decision follows the current image. A controller's image can hold uncommitted records, but a change that they
 * allow follows them in the log, and commits only if they do.
 */
export class QueueRights {
  private readonly image: () => ClusterImage
  private readonly staticConfig: ConfigLayer

  constructor(image: () => ClusterImage, staticConfig: ConfigLayer) {
    this.image = image
    this.staticConfig = staticConfig
  }

  allows(hasAcl: HasAcl, operation: Operation, resource: Resource, name: string): boolean {
    if (resource === 'Cluster') return false
    const image = this.image()
    const part = this.partOf(resource, name)
    if (part !== null) {
      const isEarlyChange = resource === 'Topic' && changeOperations.includes(operation) && image.topics.byName(name) === undefined
      if (!isEarlyChange && inherits(image, hasAcl, operation, resource, part)) return true
    }
    if (!hasAcl('CLUSTER_ACTION', 'Cluster', CLUSTER_NAME)) return false
    if (part !== null && hasQueueGroup(image, part.queue) && brokerOperations[part.kind].includes(operation)) return true
    return resource === 'Topic' && (operation === 'WRITE' || operation === 'DESCRIBE') && isWrittenByBrokers(image, name)
  }

  /** The queue whose jobs or settings this operation would reach through the timer topic, or null. */
  queueBehind(operation: Operation, resource: Resource, name: string): string | null {
    if (resource !== 'Topic' || operation === 'DESCRIBE' || !name.endsWith(timerTopicSuffix)) return null
    const part = this.partOf(resource, name)
    return part?.kind === 'timerTopic' && hasQueueGroup(this.image(), part.queue) ? part.queue : null
  }

  private partOf(resource: Resource, name: string): Part | null {
    const image = this.image()
    if (resource === 'Topic') return topicAsPart(image, name, deadLetterPrefixIn(image, this.staticConfig))
    return groupAsPart(image, resource === 'Group' ? name : (transactionalIdPattern.exec(name)?.[0] ?? ''))
  }
}

function inherits(image: ClusterImage, hasAcl: HasAcl, operation: Operation, resource: Resource, { queue, kind }: Part): boolean {
  // This right defines a queue. Ordinary producers have Create, and must not choose the settings of a part.
  const mayDefine = (): boolean => hasAcl('ALTER_CONFIGS', 'Group', queue)
  if (operation === 'CREATE' || !hasQueueGroup(image, queue))
    return resource === 'Topic' && creationOperations.includes(operation) && mayDefine() && hasAcl(operation, resource, queue)
  // An offset in a part's group skips jobs, which a worker's Read on the queue's group must not allow.
  const maySkipJobs = (): boolean => hasAcl('READ', 'Group', queue) && hasAcl('DELETE', 'Topic', queue)
  if (resource === 'TransactionalId')
    return operation === 'DESCRIBE' ? hasAcl(operation, 'Group', queue) : kind === 'retry' && maySkipJobs()
  if (resource === 'Group' && operation === 'READ') return maySkipJobs()
  return hasAcl(operation, resource, queue) && (kind !== 'deadLetterTopic' || reachesDeadLetters(hasAcl, operation, queue))
}

/** A sender must not forge dead letters. They hold stack traces, which only workers, mirrors and backups need, not the topic's other readers. */
function reachesDeadLetters(hasAcl: HasAcl, operation: Operation, queue: string): boolean {
  if (operation === 'WRITE') return hasAcl('DELETE', 'Topic', queue)
  return operation !== 'READ' || hasAcl('READ', 'Group', queue) || hasAcl('DESCRIBE_CONFIGS', 'Group', queue)
}

/** A queue's topic, or a dead-letter topic in use, even a shared one. */
function isWrittenByBrokers(image: ClusterImage, topic: string): boolean {
  const { configs } = image
  return hasQueueGroup(image, topic) || (configs.groupsWithDeadLetterTopic(topic).size > 0 && acceptsDeadLetters(configs.ofTopic(topic)))
}
