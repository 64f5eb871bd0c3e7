// Recognizes the steps of a switch between sites in the changes of the metadata, for the console's timeline.
import type { Redirect } from '../protocol/messages/redirects.ts'
import type { ClusterChanges } from './changes.ts'
import { ResourceType } from './configs-image.ts'
import type { ClusterImage } from './image.ts'
import { isSwitched, mirrorOf, restoreLink, type TopicMirror } from './mirrors.ts'
import { redirectOf } from './redirect.ts'

export const switchStepTypes = [
  'promotionStarted',
  'promotionCancelled',
  'promoted',
  'failedOver',
  'topicsFenced',
  'topicsUnfenced',
  'failbackStarted',
  'truncationStarted',
  'mirroringStarted',
  'redirectPrepared',
  'redirectCancelled',
  'redirectStarted',
  'redirectEnded',
] as const
export type SwitchStepType = (typeof switchStepTypes)[number]

export interface SwitchStep {
  readonly type: SwitchStepType
  /** The link, or the other cluster's id if the link is there. */
  readonly subject: string
  /** Empty for a redirect, which concerns the whole cluster. */
  readonly topics: readonly string[]
  /** The reason for a cancellation. It can name any topic or group. */
  readonly detail: string
}

/** Remembers the previous mirror states, because the image changes in place. */
export class SwitchTracker {
  private readonly mirrors = new Map<string, TopicMirror>()
  private redirect: Redirect | null = null

  /** `changes` is null if a snapshot has replaced the image. */
  stepsOf(image: ClusterImage, changes: ClusterChanges | null): readonly SwitchStep[] {
    const configs = changes?.configs
    if (configs?.length === 0) return []
    const changed = configs?.filter((it) => it.type === ResourceType.TOPIC).map((it) => it.name)
    const steps = (changed ?? [...this.mirrors.keys(), ...image.topics.names()]).flatMap((it) => this.topicStep(image, it) ?? [])
    const merged = [...Map.groupBy(steps, (it) => `${it.type} ${it.subject}`).values()].flatMap((same) =>
      same.slice(0, 1).map((first) => ({ ...first, topics: same.flatMap((it) => it.topics) })),
    )
    return [...merged, ...this.redirectSteps(image)]
  }

  private redirectSteps(image: ClusterImage): SwitchStep[] {
    const [before, after] = [this.redirect, redirectOf(image)]
    this.redirect = after
    const type = redirectStepTypeOf(before?.phase, after?.phase)
    return type === null ? [] : [{ type, subject: (after ?? before)?.clusterId ?? '', topics: [], detail: '' }]
  }

  private topicStep(image: ClusterImage, topic: string): SwitchStep | null {
    const [before, after] = [this.mirrors.get(topic) ?? null, mirrorOf(image, topic)]
    if (after === null) this.mirrors.delete(topic)
    else this.mirrors.set(topic, after)
    const type = image.topics.byName(topic) === undefined ? null : stepTypeOf(before, after)
    const mirror = type === 'topicsUnfenced' ? before : after
    if (type === null || mirror === null) return null
    // A fence's id is `promote:CLUSTER:LINK:VERSION` or `failback:LINK`.
    const subject = mirror.state === 'fenced' ? (mirror.fencedBy.split(':')[1] ?? mirror.fencedBy) : mirror.link
    return subject === restoreLink ? null : { type, subject, topics: [topic], detail: type === 'promotionCancelled' ? mirror.detail : '' }
  }
}

function redirectStepTypeOf(before: string | undefined, after: string | undefined): SwitchStepType | null {
  if (before === after) return null
  if (after === undefined) return before === 'steering' ? 'redirectEnded' : 'redirectCancelled'
  if (after === 'steering') return 'redirectStarted'
  return before === undefined ? 'redirectPrepared' : null
}

function stepTypeOf(before: TopicMirror | null, after: TopicMirror | null): SwitchStepType | null {
  if (before?.state === after?.state && before?.fencedBy === after?.fencedBy) return null
  if (after?.state === 'promoting') return 'promotionStarted'
  if (after?.state === 'truncating') return 'truncationStarted'
  if (after?.state === 'fenced') return after.fencedBy.startsWith('failback') ? 'failbackStarted' : 'topicsFenced'
  if (before === null) return null
  if (after === null || after.state === 'stopped') {
    if (isSwitched(before)) return before.state === 'fenced' ? 'topicsUnfenced' : null
    // Stored records from before release 0.4.0 have no switch number, and do not say whether a failover ended the promotion.
    const wasPromoted = after === null || after.switchNumber === 0 ? before.state === 'promoting' : after.wasPromoted
    return wasPromoted ? 'promoted' : 'failedOver'
  }
  if (before.state === 'promoting') return 'promotionCancelled'
  return before.state === 'truncating' || isSwitched(before) ? 'mirroringStarted' : null
}
