// An alias is a second node id for a broker, with another spelling of the same host. kafkajs creates a new broker object for it.
// A new id alone is not enough: kafkajs maps every id with the host and port of its bootstrap connection to one object, which then
// writes nothing for all ids but the last. No two entries of a response may therefore have the same spelling.
import type { NodeId } from '../../../base/units.ts'
import type { ResponseDraftOf } from '../../../network/server/handlers.ts'
import { canonicalAddress, isIpAddress } from '../../../protocol/inet-address.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'

const firstAliasId: NodeId = 2 ** 30
const brokersMax = 2 ** 10
const generationsMax = 2 ** 20
const variedLettersMax = 4

export interface AliasOptions {
  /** All registered brokers in ascending order, so that every broker assigns the same aliases. */
  readonly brokerIds: readonly NodeId[]
  readonly isTls: boolean
}

/** Names each partition's leader by an alias. The real ids stay listed, for the coordinators. Equal leaders get equal aliases. */
export function withLeaderAliases(response: ResponseDraftOf<'metadata'>, options: AliasOptions): ResponseDraftOf<'metadata'> {
  const { brokerIds, isTls } = options
  if (brokerIds.length > brokersMax || brokerIds.some((id) => id >= firstAliasId)) return response
  const { brokers, topics } = response
  const generation = generationOf(topics)
  const leaderAliases = new Map<NodeId, NodeId>()
  const aliases = brokers.flatMap((broker) => {
    const position = brokerIds.indexOf(broker.nodeId)
    const spellings = position < 0 ? [] : otherSpellings(broker.host, isTls)
    const host = spellings[generation % spellings.length]
    if (host === undefined) return []
    const nodeId = firstAliasId + generation * brokersMax + position
    leaderAliases.set(broker.nodeId, nodeId)
    return [{ ...broker, nodeId, host }]
  })
  return {
    ...response,
    brokers: [...brokers, ...aliases],
    topics: topics.map((topic) => ({
      ...topic,
      partitions: topic.partitions.map((partition) => {
        const leaderId = leaderAliases.get(partition.leaderId)
        return leaderId === undefined ? partition : { ...partition, leaderId }
      }),
    })),
  }
}

/** A hash of the leaders. Any broker may get a retry's Metadata request, and each new generation stores the call once more. */
function generationOf(topics: ResponseDraftOf<'metadata'>['topics']): number {
  const leaders = topics.flatMap(({ name, partitions }) => partitions.map((it) => `${name} ${it.partitionIndex} ${it.leaderId}`))
  return crc32c(Buffer.from(leaders.toSorted().join())) % generationsMax
}

/** Other strings that reach the same host and match its certificate. Under TLS, an IPv4 address has none. */
export function otherSpellings(host: string, isTls: boolean): readonly string[] {
  if (!isIpAddress(host)) return letterCases(host).filter((it) => it !== host)
  const address = canonicalAddress(host)
  const groups = address.split(':').map((it) => it.padStart(4, '0'))
  if (groups.length === 1 && isTls) return []
  return letterCases(groups.length === 1 ? `::ffff:${address}` : groups.join(':')).filter((it) => it !== host)
}

/** Every combination of upper and lower case in the first few letters. */
function letterCases(text: string): readonly string[] {
  const lower = text.toLowerCase()
  let variants = [lower]
  for (const { 0: letter, index } of [...lower.matchAll(/[a-z]/g)].slice(0, variedLettersMax))
    variants = variants.flatMap((it) => [it, it.slice(0, index) + letter.toUpperCase() + it.slice(index + 1)])
  return variants
}
