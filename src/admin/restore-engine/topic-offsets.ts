import { NO_OFFSET, type Offset } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { hasCode } from '../../network/client/admin-error.ts'
import type { GroupOffset } from '../../network/client/copied-offsets.ts'
import { fetchOffsets } from '../../network/client/group-offsets.ts'
import { Slots } from '../../base/concurrency/slots.ts'
import { withinLog } from '../../network/client/share-progress.ts'
import { shareOffsets } from '../groups/share-offsets.ts'
import type { MirrorTopic } from '../mirrors/describe-mirrors.ts'
import { commitOffsets, isTopicFailure } from './topic-steps.ts'

export type RestoredOffset = GroupOffset & { readonly isShare?: boolean }

const groupsAtOnce = 16

/**
 * Restores the group offsets of one topic. They are committed before the records, so a consumer that starts during the copy continues
 * where its group was: the leader holds a fetch beyond the end of the log, and gives workers nothing until the topic is complete.
 */
export class TopicOffsets {
  readonly topic: MirrorTopic
  /** These groups lack their offsets, because they have members or another type. */
  refused: readonly string[] = []
  /** These groups had advanced since an earlier attempt. They may have got there by `auto.offset.reset`, so they were set back. */
  rewound: readonly string[] = []
  private readonly client: AdminClient
  private readonly entries: readonly RestoredOffset[]
  /** By partition number. */
  private endOffsets: readonly Offset[]

  constructor(client: AdminClient, topic: MirrorTopic, entries: readonly RestoredOffset[], endOffsets: readonly Offset[]) {
    this.client = client
    this.topic = topic
    this.entries = entries.filter((it) => it.partition < endOffsets.length)
    this.endOffsets = endOffsets
  }

  /** A group with members may have got its offsets from an earlier attempt. */
  async beforeRecords(): Promise<void> {
    const hasRecords = this.topic.partitions.some((it) => (it.logEndOffset ?? 0) > 0)
    const ahead = hasRecords ? await this.filterByCurrent(this.entries, (it, current) => current > it.offset) : []
    const refused = await this.commit(this.topic, this.wanted())
    this.rewound = [...new Set(ahead.map((it) => it.group))].filter((it) => !refused.has(it))
    this.refused = [...new Set((await this.unset(this.wanted().filter((it) => refused.has(it.group)))).map((it) => it.group))]
  }

  /** An offset can expire during a long copy, and a log can end earlier than planned. A group that has advanced is not rewound. */
  async afterRecords(endOffsets: readonly Offset[]): Promise<void> {
    this.endOffsets = endOffsets
    const wanted = this.wanted()
    const unset = new Set(await this.unset(wanted))
    const groups = new Set([...this.refused, ...[...unset].filter((it) => it.isShare).map((it) => it.group)])
    this.refused = [
      ...(await this.commit(
        this.topic,
        wanted.filter((it) => unset.has(it) || groups.has(it.group)),
      )),
    ]
  }

  /** Moves the groups that had caught up past the markers of the seal, which would count as lag. Running members pass them anyway. */
  async afterSeal(sealed: MirrorTopic): Promise<void> {
    const atEnd = this.wanted().filter(
      (it) => it.offset > 0 && it.offset === this.endOffsets[it.partition] && !this.refused.includes(it.group),
    )
    const aborts = new Map(sealed.partitions.map((it) => [it.partition, it.aborted.length]))
    try {
      const unmoved = await this.filterByCurrent(atEnd, (it, current) => current === it.offset)
      await this.commit(
        sealed,
        unmoved.map((it) => ({ ...it, offset: it.offset + (aborts.get(it.partition) ?? 0) + 1 })),
      )
    } catch (error) {
      // The topic is complete, and the groups' offsets are valid without this step.
      if (!isTopicFailure(error)) throw error
    }
  }

  /** A share group also joins the partitions that it had not started, so that a queue keeps their jobs for it. */
  private wanted(): RestoredOffset[] {
    const { entries, endOffsets, topic } = this
    const unstarted = [
      ...Map.groupBy(
        entries.filter((it) => it.isShare),
        (it) => it.group,
      ),
    ].flatMap(([group, own]) => {
      const started = new Set(own.map((it) => it.partition))
      const entry = { group, topic: topic.name, offset: NO_OFFSET, metadata: '', isShare: true }
      return [...endOffsets.keys()].filter((it) => !started.has(it)).map((partition) => ({ ...entry, partition }))
    })
    return [...entries.map((it) => withinLog(it, endOffsets[it.partition] ?? 0)), ...unstarted]
  }

  private async commit(topic: MirrorTopic, entries: readonly RestoredOffset[]): Promise<Set<string>> {
    const refused: string[] = []
    for (const [isShare, own] of Map.groupBy(entries, (it) => it.isShare === true))
      refused.push(...(await commitOffsets(this.client, topic, own, { isShare })))
    return new Set(refused)
  }

  private unset(entries: readonly RestoredOffset[]): Promise<RestoredOffset[]> {
    return this.filterByCurrent(entries, (it, current) => current < it.offset || current > (this.endOffsets[it.partition] ?? 0))
  }

  private async filterByCurrent(
    entries: readonly RestoredOffset[],
    keeps: (entry: RestoredOffset, current: Offset) => boolean,
  ): Promise<RestoredOffset[]> {
    const { client } = this
    const { name } = this.topic
    const filter = async (group: string, own: readonly RestoredOffset[]): Promise<RestoredOffset[]> => {
      const partitions = own.map(({ partition }) => ({ topic: name, partition }))
      const reading = own.some((it) => it.isShare) ? shareOffsets(client, group) : fetchOffsets(client, group, { partitions })
      const offsets = await reading.catch((error: unknown) => {
        if (hasCode(error, 'GROUP_ID_NOT_FOUND', 'UNSUPPORTED_VERSION')) return []
        throw error
      })
      const current = new Map(offsets.filter((it) => it.topic === name).map((it) => [it.partition, it.offset]))
      return own.filter((it) => keeps(it, current.get(it.partition) ?? NO_OFFSET))
    }
    const slots = new Slots(groupsAtOnce)
    return (await Promise.all([...Map.groupBy(entries, (it) => it.group)].map((it) => slots.run(() => filter(...it))))).flat()
  }
}
