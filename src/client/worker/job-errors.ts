// The errors of dead jobs, for their dead letters and for `onError`.
import { OdradekError } from '../../base/odradek-error.ts'
import { boundedJobError, type JobError, jobErrorsField } from '../../protocol/queues/queue-fields.ts'
import type { Tagged } from '../../protocol/schema.ts'
import { fieldOf, messageOf } from '../thrown-values.ts'
import type { HeldJob } from './held-job.ts'
import type { QueueStatus } from './queue-check.ts'

const causesMax = 3
/** Keeps a request near 1 MiB. */
const errorsPerRequestMax = 256

/** The stack includes the causes, because a message such as "fetch failed" says little. A handler may throw any value. */
export function jobErrorOf(thrown: unknown): JobError {
  const stacks: string[] = []
  let message = 'undefined'
  try {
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
  const errors = jobs
    .filter((it) => status?.hasDeadLetterTopic === true && isFatal(it, status))
    .map(({ at: { topicId, partition }, offset, error }) => ({ topicId, partition, offset, ...jobErrorOf(error) }))
  return errors.length === 0 ? others : jobErrorsField.write({ errors }, others)
}

export function deadJobError({ attempt, error }: HeldJob, place: string, status: QueueStatus | null): OdradekError {
  const loss = status?.hasDeadLetterTopic === false ? ' The job is dropped, because its group has no dead-letter topic.' : ''
  const text = `Gave up on ${place} after attempt ${attempt}: ${jobErrorOf(error).message.replace(/\.$/, '')}.${loss}`
  return new OdradekError('JOB_DEAD', text, { cause: error })
}
