// The rules that compare the committed logs of two sites with each other, and with the clients' acknowledgements. All throw Violation.
import { isWritable, mirrorOf } from '../../metadata/mirrors.ts'
import { allPartitions, transactionalTopic } from '../campaign/transactions/context.ts'
import { checkRule } from '../violation.ts'
import type { LoggedRecord } from './committed-log.ts'
import type { ObservedSite } from './observed-site.ts'

/** Whether the site's newest metadata lets clients write to the topic. */
export function acceptsWrites({ image }: ObservedSite, topic: string): boolean {
  return image?.topics.byName(topic) !== undefined && isWritable(mirrorOf(image, topic))
}

/** M-11. Holds at every moment from the start of a promotion until the failback. */
export function checkPromotion(source: ObservedSite, destination: ObservedSite, topics: readonly string[]): void {
  const switched = topics.filter((it) => acceptsWrites(destination, it))
  checkRule(switched.length === 0 || switched.length === topics.length, 'M-11', () => `only ${switched.join()} has switched`)
  for (const topic of switched) checkRule(!acceptsWrites(source, topic), 'M-11', () => `both sites accept writes to ${topic}`)
}

/** M-1, M-4, M-5. Call when the old source's logs are final. */
export function checkSwitch(source: ObservedSite, destination: ObservedSite, isPromotion: boolean): void {
  for (const partition of allPartitions) {
    const log = destination.log(partition)
    const shared = log.sharedWith(source.log(partition))
    for (const { header, records } of log.batches.slice(shared)) {
      const batch = `the batch at offset ${header.baseOffset} of ${log.name}`
      checkRule(header.leaderEpoch >= destination.promotionEpoch, 'M-1', () => `${batch} differs from the source's`)
      const isLocal = !records.some((it) => it.value.startsWith(source.name))
      checkRule(isLocal, 'M-4', () => `${batch} was mirrored after the switch`)
    }
    if (isPromotion)
      checkSameRecords('M-5', `the promotion of ${log.name} lost records`, divergingRecords(source, destination, partition), [])
  }
}

/** M-6, M-7. Call when the site has no open transaction. Only the `repeatable` values may be stored twice. */
export function checkWrites(site: ObservedSite, repeatable: ReadonlySet<string> = new Set()): void {
  for (const partition of allPartitions) {
    const log = site.log(partition)
    const records = log.batches.flatMap((it) => it.records)
    const stored = new Map(records.map((it) => [it.value, it.offset]))
    const duplicate = records.find((it) => stored.get(it.value) !== it.offset && !repeatable.has(it.value))
    checkRule(duplicate === undefined, 'M-6', () => `${log.name} has ${duplicate?.value} twice`)
    const visible = new Set(log.visibleRecords().map((it) => it.value))
    for (const { value, offset, transaction } of site.writes.filter((it) => it.partition === partition)) {
      const write = `${value}, acknowledged at offset ${offset} of ${log.name},`
      const state = transaction?.state ?? 'committed'
      checkRule(stored.get(value) === offset, 'M-6', () => `${write} is not at that offset`)
      checkRule(state !== 'committed' || visible.has(value), 'M-6', () => `${write} is committed but not visible`)
      checkRule(state !== 'open' || !visible.has(value), 'M-7', () => `${write} is visible without a commit`)
    }
  }
}

/** M-9. Call when the mirror has caught up with an idle source. */
export function checkAgreement(source: ObservedSite, destination: ObservedSite): void {
  for (const site of [source, destination]) {
    for (const { node, hosted } of site.replicas()) {
      const log = source.log(hosted.partition)
      const isEqual = site.world
        .bytesOf(node, transactionalTopic, hosted.partition)
        .equals(Buffer.concat(log.batches.map((it) => it.bytes)))
      checkRule(isEqual, 'M-9', () => `the replica on ${site.world.placeOf(node)} differs from ${log.name}`)
    }
  }
}

/** The records that `read_committed` consumers see only on the old source. */
export function divergingRecords(source: ObservedSite, destination: ObservedSite, partition: number): LoggedRecord[] {
  const [own, other] = [source.log(partition).visibleRecords(), destination.log(partition).visibleRecords()]
  const log = source.log(partition)
  // A moving producer can have sent a diverging record to both sites.
  const sharedEnd = log.batches[log.sharedWith(destination.log(partition))]?.header.baseOffset ?? log.end
  const kept = new Set(other.filter((it) => it.offset < sharedEnd).map((it) => it.offset))
  return own.filter((it) => !kept.has(it.offset))
}

export function checkSameRecords(rule: string, subject: string, actual: readonly LoggedRecord[], expected: readonly LoggedRecord[]): void {
  const [found, wanted] = [actual, expected].map((records) => records.map((it) => `${it.offset}:${it.value}`).join(' '))
  checkRule(found === wanted, rule, () => `${subject}: found [${found}], expected [${wanted}]`)
}
