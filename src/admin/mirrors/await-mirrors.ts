import { type Backoff, backoffMs } from '../../base/backoff.ts'
import type { Millis } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { describeMirrors, type DescribeOptions, type MirrorsDescription } from './describe-mirrors.ts'

export interface WaitOptions {
  /** The limit of each wait. Default: none. */
  readonly waitMs?: Millis | undefined
  readonly onProgress?: (line: string) => void
}

const pollBackoff: Backoff = { firstMs: 25, maxMs: 250 }
/** Shorter waits are routine, and are not reported. */
const silentMs: Millis = 1_000

/** Returns the first description without obstacles. An obstacle is a sentence. */
export async function awaitMirrors(
  client: AdminClient,
  options: WaitOptions & DescribeOptions,
  obstaclesOf: (mirrors: MirrorsDescription) => readonly string[] | Promise<readonly string[]>,
): Promise<MirrorsDescription> {
  const { clock } = client.ports
  const startedAt = clock.mono()
  for (let polls = 0; ; polls += 1) {
    const mirrors = await describeMirrors(client, options)
    const [first, ...others] = await obstaclesOf(mirrors)
    if (first === undefined) return mirrors
    const text = others.length === 0 ? first : `${first} (${others.length} more)`
    const waitedMs = clock.mono() - startedAt
    if (waitedMs >= (options.waitMs ?? Infinity))
      throw new AdminError('REQUEST_TIMED_OUT', `Timed out: ${text} Repeat the command to continue.`)
    if (waitedMs >= silentMs) options.onProgress?.(`Waiting: ${text}`)
    await client.sleep(backoffMs(pollBackoff, polls))
  }
}
