// Finds the brokers whose clocks differ from the others'. A clock decides on deletions as the retention settings do.
import type { Millis, NodeId } from '../../base/units.ts'
import { clockToleranceMs } from '../../config/data-settings.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { readBrokerTime } from '../broker-time.ts'
import { brokersText } from '../incidents/wording.ts'
import type { Problem } from './problem.ts'

/** A broker's clock minus the caller's monotonic clock. Only the differences between brokers have a meaning. */
export interface ClockOffset {
  readonly id: NodeId
  /** The broker read its clock between the request and the response, so the offset has two bounds. */
  readonly minMs: Millis
  readonly maxMs: Millis
}

/** Omits a broker that does not respond, or that runs Kafka. */
export async function readClocks(client: AdminClient, brokers: readonly NodeId[]): Promise<readonly ClockOffset[]> {
  const { clock } = client.ports
  const read = async (id: NodeId): Promise<readonly ClockOffset[]> => {
    const sentAt = clock.mono()
    try {
      const time = await readBrokerTime(client, id)
      return time === null ? [] : [{ id, minMs: time - clock.mono(), maxMs: time - sentAt }]
    } catch (error) {
      if (!(error instanceof AdminError) || error.code === 'CANCELLED') throw error
      return []
    }
  }
  return (await Promise.all(brokers.map(read))).flat()
}

/** Names each broker whose clock agrees with no majority. Two brokers that differ are both named. */
export function clockWarnings(clocks: readonly ClockOffset[]): Problem[] {
  return clocks.flatMap((own) => {
    const others = clocks.filter((it) => Math.abs(aheadMs(own, it)) > clockToleranceMs)
    if (others.length * 2 < clocks.length) return []
    const ms = others.map((it) => aheadMs(own, it)).reduce((a, b) => (Math.abs(a) < Math.abs(b) ? a : b))
    const message =
      `The clock of broker ${own.id} is ${Math.round(Math.abs(ms) / 1_000)} s ${ms > 0 ? 'ahead of' : 'behind'} that of ` +
      `${brokersText(others.map((it) => it.id))}. Retention follows most replicas, but timestamps that a broker assigns do not. Synchronize the clocks.`
    return [{ kind: 'clocks-differ', message, nodes: [own.id], partitions: [] }]
  })
}

/** The smallest difference that the bounds allow. */
function aheadMs(own: ClockOffset, other: ClockOffset): Millis {
  return Math.max(0, own.minMs - other.maxMs) + Math.min(0, own.maxMs - other.minMs)
}
