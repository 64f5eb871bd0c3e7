// The errors of failed attempts, for the queue's leaders, dead letters and `onError`.
import { OdradekError } from '../../base/odradek-error.ts'
import { attemptErrorsField, boundedJobError, type JobError, jobErrorsField, shortMessageOf } from '../../protocol/queues/queue-fields.ts'
import type { Tagged } from '../../protocol/schema.ts'
import { fieldOf, messageOf } from '../thrown-values.ts'
import type { HeldJob } from './held-job.ts'
import type { QueueStatus } from './queue-check.ts'

const causesMax = 3
/** Keeps a request near 1 MiB. */
const errorsPerRequestMax = 256
/** Further failed attempts are acknowledged without their messages or stacks, so that none waits for another request. */
const attemptsPerRequestMax = { messages: 4_000, stacks: 16 }

/** The stack includes the causes, because a message such as "fetch failed" says little. A handler may throw any value. */
export function jobErrorOf(thrown: unknown, hasStack = true): JobError {
  const stacks: string[] = []
  let message = 'undefined'
  try {
    if (!hasStack) return { message: messageOf(thrown), stack: '' }
    for (let error = thrown; error !== undefined && stacks.length <= causesMax; error = fieldOf(error, 'cause')) {
      const own = messageOf(error)
      const short = boundedJobError({ message: own, stack: '' }).message
      const stack = fieldOf(error, 'stack')
      if (stacks.length === 0) message = own
      if (typeof stack !== 'string') stacks.push(stacks.length === 0 ? '' : short)
      // A stack repeats the message, and a long one would leave no space for the frames.
      else stacks.push(stack.includes(own) ? stack.replace(own, () => short) : `${short}\n${stack}`)
    }
    return boundedJobError({ message, stack: stacks.join('\nCaused by: ') })
  } catch {
    return { message: 'The handler threw a value that cannot be read.', stack: '' }
  }
}

/** No attempt follows the job's outcome. Without a status, the limit of attempts is unknown. */
export function isFatal({ outcome, attempt }: HeldJob, status: QueueStatus | null): boolean {
  return outcome === 'rejected' || (outcome === 'retried' && attempt >= (status?.attempts ?? Infinity))
}

/** The jobs whose errors fit in one request. */
export function withinErrorLimit(jobs: readonly HeldJob[], status: QueueStatus | null): readonly HeldJob[] {
  let count = 0
  return jobs.filter((it) => !isFatal(it, status) || ++count <= errorsPerRequestMax)
}

export function withJobErrors(jobs: readonly HeldJob[], status: QueueStatus | null, others: Tagged): Tagged {
  const failed = jobs.filter(hasFailed)
  if (failed.length === 0 || status?.hasDeadLetterTopic !== true) return others
  const entryOf = ({ at: { topicId, partition }, offset, error }: HeldJob, hasStack: boolean) => ({
    topicId,
    partition,
    offset,
    ...jobErrorOf(error, hasStack),
  })
  const errors = failed.filter((it) => isFatal(it, status)).map((it) => entryOf(it, true))
  // A leader keeps the latest errors, so those get the stacks.
  const attempts = failed
    .filter((it) => !isFatal(it, status))
    .slice(-attemptsPerRequestMax.messages)
    .map((it, index, all) => entryOf(it, all.length - index <= attemptsPerRequestMax.stacks))
    .map((it) => ({ ...it, message: shortMessageOf(it.message) }))
  const fields = attempts.length === 0 ? others : attemptErrorsField.write({ errors: attempts }, others)
  return errors.length === 0 ? fields : jobErrorsField.write({ errors }, fields)
}

function hasFailed({ outcome }: HeldJob): boolean {
  return outcome === 'retried' || outcome === 'rejected'
}

export function deadJobError({ attempt, error }: HeldJob, place: string, status: QueueStatus | null): OdradekError {
  const loss = status?.hasDeadLetterTopic === false ? ' The job is dropped, because its group has no dead-letter topic.' : ''
  const text = `Gave up on ${place} after attempt ${attempt}: ${jobErrorOf(error).message.replace(/\.$/, '')}.${loss}`
  return new OdradekError('JOB_DEAD', text, { cause: error })
}
