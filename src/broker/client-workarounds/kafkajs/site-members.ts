import type { Clock } from '../../../base/ports.ts'
import { sleep } from '../../../base/time-slices.ts'
import { type Millis, NO_NODE } from '../../../base/units.ts'
import { OFFSETS_TOPIC } from '../../../protocol/internal-topics.ts'
import type { BrokerRequests } from '../../channels/broker-channel.ts'
import type { WorkaroundContext } from '../client-workaround.ts'
import { findMembers, type GroupMember } from './moved-members.ts'

/** The members of a coordinator that is unavailable for longer have to rejoin in any case. */
const retryMsMax: Millis = 3_000
const retryDelayMs: Millis = 100

/**
 * Returns a function that lists the members of this cluster's classic groups. A link copies no members, so all of them have joined here.
 * One lookup runs at a time. The callers that arrive meanwhile share the next one, because their members may be missing from the running one.
 */
export function siteMembers(view: WorkaroundContext['view'], clock: Clock, brokers: BrokerRequests): () => Promise<readonly GroupMember[]> {
  const lookUp = async (): Promise<readonly GroupMember[]> => {
    for (const deadline = clock.mono() + retryMsMax; ; await sleep(clock, retryDelayMs)) {
      const states = view.image.topics.byName(OFFSETS_TOPIC)?.partitions ?? []
      const byCoordinator = Map.groupBy([...states.keys()], (partition) => states[partition]?.leader ?? NO_NODE)
      const lookups = [...byCoordinator].map(async ([coordinator, partitions]) =>
        coordinator === NO_NODE ? null : await findMembers(brokers, { coordinator, partitions, partitionCount: states.length }),
      )
      const found = await Promise.all(lookups)
      if (!found.includes(null) || clock.mono() >= deadline) return found.flatMap((it) => it ?? [])
    }
  }
  let running: Promise<unknown> = Promise.resolve()
  let next: Promise<readonly GroupMember[]> | null = null
  const start = (): Promise<readonly GroupMember[]> => {
    next = null
    return lookUp()
  }
  return () => {
    next ??= running.then(start, start)
    running = next
    return next
  }
}
