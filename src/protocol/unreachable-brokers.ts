import type { NodeId } from '../base/units.ts'
import { decode, encode } from './codec.ts'
import { MalformedError } from './reader.ts'
import { int32, message, string, structs, type Tagged } from './schema.ts'

/** A broker that the sender cannot reach. */
export interface UnreachableBroker {
  readonly id: NodeId
  /** Its inter-broker listener, as `host:port`. */
  readonly address: string
}

/**
 * A broker that cannot reach others lists them in a tagged field of its BrokerHeartbeat requests, for the controller, and of its
 * DescribeLogDirs responses, for `health`. Like the field of envelope-offset.ts, it stays out of the schemas, and Kafka skips it.
 */
const unreachableBrokersTag = 20_293
const field = message(
  'UnreachableBrokers',
  -1,
  { versions: '0', flexible: '0+' },
  { brokers: structs('0+', { id: int32('0+'), address: string('0+') }) },
)

/** To be spread into a message. Adds nothing if the list is empty. */
export function unreachableBrokersField(brokers: readonly UnreachableBroker[]): Tagged {
  return brokers.length === 0 ? {} : { unknownTags: [{ tag: unreachableBrokersTag, bytes: encode(field, 0, { brokers }) }] }
}

/** Empty if the field is missing or malformed. */
export function unreachableBrokersOf({ unknownTags }: Tagged): readonly UnreachableBroker[] {
  const found = unknownTags?.find((it) => it.tag === unreachableBrokersTag)
  try {
    return found === undefined ? [] : decode(field, 0, found.bytes).brokers.map(({ id, address }) => ({ id, address }))
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error
    return []
  }
}
