import { acceptsDeadLetters } from '../config/dead-letter-configs.ts'
import { timersKey } from '../protocol/queues/job-timers.ts'

/** Whether these are the settings of a dead-letter topic or a timer topic. */
export function followsQueue(configs: ReadonlyMap<string, string>): boolean {
  return acceptsDeadLetters(configs) || configs.has(timersKey)
}
