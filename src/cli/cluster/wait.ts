import { type Backoff, backoffMs } from '../../base/backoff.ts'
import { hasCode } from '../../network/client/admin-error.ts'
import type { Millis } from '../../base/units.ts'
import type { Context } from './context.ts'

export interface WaitFlags {
  /** A time limit, or true for none. */
  readonly wait?: Millis | true
}

const pollBackoff: Backoff = { firstMs: 100, maxMs: 1000 }

export function deadlineOf({ client }: Context, { wait }: WaitFlags): Millis {
  return wait === true ? Infinity : client.ports.clock.mono() + (wait ?? 0)
}

/**
 * Repeats `read` while `obstacleOf` its result is not null, and shows the obstacle as progress. An unreachable cluster is waited for too,
 * because it may be starting. At the time limit the last result or error stands.
 */
export async function waitFor<T>(
  context: Context,
  flags: WaitFlags,
  read: () => Promise<T>,
  obstacleOf: (result: T) => string | null,
): Promise<T> {
  const { client } = context
  const { clock } = client.ports
  const deadline = deadlineOf(context, flags)
  for (let polls = 0; ; polls += 1) {
    try {
      const result = await read()
      const obstacle = obstacleOf(result)
      if (obstacle === null || clock.mono() >= deadline) return result
      context.progress(`Waiting: ${obstacle}`)
    } catch (error) {
      if (!hasCode(error, 'UNREACHABLE', 'REQUEST_TIMED_OUT', 'NOT_CONTROLLER') || clock.mono() >= deadline) throw error
      context.progress(`Waiting: ${error.message}`)
    }
    await client.sleep(Math.max(0, Math.min(backoffMs(pollBackoff, polls), deadline - clock.mono())))
  }
}
