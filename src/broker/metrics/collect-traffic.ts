import type { Clock } from '../../base/ports.ts'
import type { TimeSlices } from '../../base/time-slices.ts'
import { trafficFamilies as families } from '../../base/metrics/families/traffic.ts'
import { labels, type MetricWriter } from '../../base/metrics/writer.ts'
import { type BrokerTraffic, trafficCounters } from './traffic.ts'

const rates = [
  ['BytesInPerSec', 'bytesIn'],
  ['BytesOutPerSec', 'bytesOut'],
] as const

export async function collectTraffic(writer: MetricWriter, broker: BrokerTraffic, clock: Clock, slices: TimeSlices): Promise<void> {
  const { total } = broker
  for (const counter of trafficCounters) writer.addTotal(families[counter], total.count(counter))
  for (const [name, counter] of rates) writer.addTotal(families.fifteenMinuteRate, total.rate(counter, clock.mono()), labels({ name }))
  for (const [topic, traffic] of broker.topics()) {
    const pairs = labels({ topic })
    const now = clock.mono()
    for (const counter of trafficCounters) writer.add(families[counter], traffic.count(counter), pairs)
    for (const [name, counter] of rates) writer.add(families.fifteenMinuteRate, traffic.rate(counter, now), labels({ name, topic }))
    if (slices.isOver) await slices.next()
  }
}
