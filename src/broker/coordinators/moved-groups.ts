import { BoundedCache } from '../../base/bounded-cache.ts'
import type { Clock, Log } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { MovedGroups } from '../../coordinators/groups/state.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { matchesGroup } from '../../metadata/mirror-patterns.ts'
import { mirrorOf } from '../../metadata/mirrors.ts'
import type { Site } from '../../metadata/site.ts'
import { arrivalWindowMs, failoverLinkOf, isSwitchedHere } from '../replicas/features/recent-switch.ts'
import { unverifiedGroupLog } from './unverified-groups.ts'

const bytesMax = 16 * 1024 * 1024
const entryBytes = 128

/** Remembers the groups whose members have arrived from another site (decision 0142). */
export function movedGroups(broker: {
  readonly image: ClusterImage
  readonly site: Site
  readonly clock: Clock
  readonly log: Log
}): MovedGroups {
  const arrivedAt = new BoundedCache<string, Millis>(bytesMax)
  /** The switch number at each group's deletion. Until the next switch, a member of such a group is a local one whose session expired. */
  const deletedIn = new BoundedCache<string, number>(bytesMax)
  const logUnverified = unverifiedGroupLog(broker.clock, broker.log, 'no-offset')
  return {
    isSwitchedTopic(topic) {
      const mirror = mirrorOf(broker.image, topic)
      return mirror !== null && isSwitchedHere(mirror)
    },
    onArrival(groupId) {
      const { isLinked, switchNumber } = broker.site
      if (isLinked && deletedIn.get(groupId) !== switchNumber) arrivedAt.set(groupId, broker.clock.mono(), entryBytes + groupId.length)
    },
    onDeletion(groupId) {
      const { switchNumber } = broker.site
      arrivedAt.delete(groupId)
      if (switchNumber > 0) deletedIn.set(groupId, switchNumber, entryBytes + groupId.length)
    },
    onMissingOffset(groupId, topic) {
      const link = failoverLinkOf(broker.image, mirrorOf(broker.image, topic))
      if (link === null || !matchesGroup(link, groupId)) return 'reset'
      if (broker.clock.mono() - (arrivedAt.get(groupId) ?? -Infinity) < arrivalWindowMs) return 'start'
      logUnverified(groupId, topic)
      return 'reset'
    },
  }
}
