import type { Millis } from '../../base/units.ts'
import type { AnyGroup } from './group.ts'
import type { GroupsState } from './state.ts'

/** The members of a group that moves here from another site are already running, and arrive together. */
const movedGroupDelayMaxMs: Millis = 500

/** How long an empty group waits for more members. It counts as moved if it got offsets of a switched topic while it was empty. */
export function initialDelayMs({ deps, offsets }: GroupsState, { groupId, expiryBasis }: AnyGroup, configuredMs: Millis): Millis {
  const emptySince = expiryBasis.kind === 'emptySince' ? expiryBasis.at : -Infinity
  for (const [topic, committed] of offsets.topicsOf(groupId)) {
    if (deps.isSwitchedTopic?.(topic) === true && [...committed.entries()].some(([, it]) => it.commitTimestamp > emptySince))
      return Math.min(configuredMs, movedGroupDelayMaxMs)
  }
  return configuredMs
}
