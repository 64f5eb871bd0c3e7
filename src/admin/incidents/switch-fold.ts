import type { Offset, Timestamp } from '../../base/units.ts'
import type { ChangeEntry } from '../../metadata/recent-changes.ts'
import type { SwitchStep, SwitchStepType } from '../../metadata/switch-steps.ts'
import { abbreviated } from '../abbreviated.ts'
import type { Figure, Incident, IncidentEvent } from './incident.ts'
import { eventsPerIncidentMax } from './incident-state.ts'

interface StepRule {
  /** The step also joins a switch that has ended with one of these. A source does not know whether a further step will come. */
  readonly follows?: readonly SwitchStepType[]
  /** The step's topics wait for a further step. */
  readonly isPending?: true
  readonly isCancellation?: true
  /** Followed by the subject. Null keeps the title. */
  readonly title: string | null
  readonly text: (topics: string) => string
}

const rules: Readonly<Record<SwitchStepType, StepRule>> = {
  promotionStarted: {
    isPending: true,
    title: 'Promotion of link',
    text: (topics) => `The promotion of ${topics} began`,
  },
  promotionCancelled: {
    isCancellation: true,
    title: 'Promotion of link',
    text: (topics) => `The promotion was cancelled, and ${topics} stayed read-only here`,
  },
  promoted: { title: 'Promotion of link', text: (topics) => `This cluster caught up, and made ${topics} writable` },
  failedOver: {
    title: 'Failover of link',
    text: (topics) => `This cluster made ${topics} writable without waiting for the source, so the last records may be missing`,
  },
  topicsFenced: {
    follows: ['redirectPrepared', 'topicsFenced'],
    title: 'Switch to cluster',
    text: (topics) => `The other site stopped writes to ${topics} here`,
  },
  topicsUnfenced: {
    follows: ['topicsFenced', 'topicsUnfenced', 'redirectCancelled', 'redirectEnded'],
    isCancellation: true,
    title: null,
    text: (topics) => `The fence was lifted, and ${topics} accepted writes again`,
  },
  failbackStarted: {
    isPending: true,
    title: 'Failback through link',
    text: (topics) => `The failback fenced ${topics}, to compare the logs of both sites`,
  },
  truncationStarted: {
    isPending: true,
    title: 'Failback through link',
    text: (topics) => `The replicas began to remove any diverging records of ${topics}`,
  },
  mirroringStarted: { title: 'Failback through link', text: (topics) => `This cluster began to mirror ${topics}` },
  redirectPrepared: { title: 'Switch to cluster', text: () => 'This cluster began to finish transactions and hold writes for a redirect' },
  redirectCancelled: {
    follows: ['redirectPrepared', 'topicsFenced', 'topicsUnfenced'],
    isCancellation: true,
    title: 'Switch to cluster',
    text: () => 'The redirect was cancelled, and the clients stayed here',
  },
  redirectStarted: {
    follows: ['redirectPrepared', 'topicsFenced'],
    title: 'Switch to cluster',
    text: () => 'This cluster began to redirect its clients to the other site',
  },
  redirectEnded: { title: 'End of the redirect to cluster', text: () => 'This cluster began to serve its clients again' },
}

const noFigure: Figure = { state: 'none', ms: null, basis: 'No broker failed' }

interface Switch {
  readonly id: Offset
  readonly startedAt: Timestamp
  readonly pending: Set<string>
  readonly events: IncidentEvent[]
  omittedEvents: number
  title: string
  lastStep: SwitchStepType
  lastAt: Timestamp
}

/** Groups the steps of switches between sites into incidents. A switch lasts, and takes its subject's steps, while a topic is pending. Pure. */
export class SwitchFold {
  private readonly isVisible: (topic: string) => boolean
  private readonly showsDetails: boolean
  private readonly switches: Switch[] = []
  private readonly latest = new Map<string, Switch>()
  private readonly pendingIn = new Map<string, Switch>()
  private now: Timestamp = 0

  constructor(isVisible: (topic: string) => boolean, showsDetails: boolean) {
    this.isVisible = isVisible
    this.showsDetails = showsDetails
  }

  apply(entry: ChangeEntry): void {
    this.now = Math.max(this.now, entry.at)
    for (const topic of entry.deletedTopics) this.release(topic)
    for (const step of entry.switchSteps ?? []) {
      const topics = step.topics.filter(this.isVisible)
      if (topics.length > 0 || step.topics.length === 0) this.onStep(entry, { ...step, topics })
    }
  }

  /** Newest first. */
  incidents(): readonly Incident[] {
    return this.switches.map(incidentOf).reverse()
  }

  private onStep(entry: ChangeEntry, step: SwitchStep): void {
    const { type, subject, topics, detail } = step
    const rule = rules[type]
    const current = this.switchOf(entry, step)
    for (const topic of topics) {
      this.release(topic)
      if (rule.isPending !== true) continue
      current.pending.add(topic)
      this.pendingIn.set(topic, current)
    }
    if (rule.title !== null) current.title = `${rule.title} ${subject}`
    current.lastStep = type
    current.lastAt = this.now
    const reason = this.showsDetails && detail !== '' ? `. ${detail.replace(/\.$/, '')}` : ''
    const text = rule.text(abbreviated(topics)) + reason + (entry.isFromSnapshot ? ' (from a snapshot, so possibly earlier)' : '')
    current.omittedEvents += current.events.splice(eventsPerIncidentMax - 1).length
    current.events.push({
      type,
      offsetMs: this.now - current.startedAt,
      metadataOffset: entry.offset,
      text,
      partitionCount: 0,
      partitions: [],
    })
  }

  private switchOf({ offset: id }: ChangeEntry, { type, subject }: SwitchStep): Switch {
    const latest = this.latest.get(subject)
    if (latest !== undefined && (latest.pending.size > 0 || rules[type].follows?.includes(latest.lastStep) === true)) return latest
    const times = { startedAt: this.now, lastAt: this.now }
    const begun: Switch = { id, ...times, pending: new Set(), events: [], omittedEvents: 0, title: 'Switch of sites', lastStep: type }
    this.switches.push(begun)
    this.latest.set(subject, begun)
    return begun
  }

  private release(topic: string): void {
    const waiting = this.pendingIn.get(topic)
    if (waiting === undefined) return
    this.pendingIn.delete(topic)
    waiting.pending.delete(topic)
    waiting.lastAt = this.now
  }
}

function incidentOf({ id, title, startedAt, lastAt, lastStep, pending, events, omittedEvents }: Switch): Incident {
  return {
    id,
    kind: rules[lastStep].isCancellation === true ? 'cancelledSwitch' : 'siteSwitch',
    title,
    summary: `${events.at(-1)?.text}.`,
    brokers: [],
    startedAt,
    endedAt: pending.size > 0 ? null : lastAt,
    detection: noFigure,
    withoutLeader: noFigure,
    fullSync: noFigure,
    phases: [],
    events,
    omittedEvents,
  }
}
