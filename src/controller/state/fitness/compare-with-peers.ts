// Compares one broker's latency report with those of its peers. A figure is slow only if all of these hold:
//
//  1. It lasts: four of the five latest samples exceed a floor, so a pause does not count.
//  2. It is several times the peers' figure, which is taken from their worse samples. A shared fault does not count.
//  3. Those peers have a similar load or a higher one, so a busier broker does not count.
//
// A wait for the CPU is a cause of its own. Brokers discard the disk samples that it explains, and it is subtracted from round trips.
import type { Millis, NodeId } from '../../../base/units.ts'
import type { Degradation } from '../../../protocol/degradations.ts'
import {
  cpuWaitMsMax,
  type DirectoryLatency,
  high,
  highOrRising,
  type LatencyReport,
  samplesPerSeries,
} from '../../../protocol/latency-report.ts'
import { intMax } from '../../../config/config-key.ts'

export type Reports = ReadonlyMap<NodeId, LatencyReport>
export type Finding = Omit<Degradation, 'broker' | 'outcome'>

const floorsMs = { append: 5, sync: 20, cpu: cpuWaitMsMax, link: 25 } as const
const slowRatio = 4
/** Recovery needs this share of the floor or of the ratio, so that a figure near the limit does not flap. */
const recoveredShare = 1 / 2
/** A broker is busier than a peer above `factor` times the peer's load plus `margin`: in bytes per second for a disk, otherwise in cores. */
const similarLoads = {
  disk: { factor: 2, margin: 2 * 1024 * 1024 },
  cpu: { factor: 1.25, margin: 0.05 },
  link: { factor: 2, margin: 0.2 },
} as const
/** A request waits for up to this many iterations of a busy event loop. */
const loopDelaysPerRequest = 2
/** A peer whose work waits this long for the CPU could take over no load, even if another broker waits far longer. */
const starvedMs: Millis = 40

/** Whether at least half of the peers are starved of CPU time. Takes the CPU wait of each. */
export function isShortageShared(peersMs: readonly Millis[]): boolean {
  return (median(peersMs) ?? 0) >= starvedMs
}

/** The order gives the root cause: a slow disk blocks the event loop, and a delayed event loop lengthens round trips. */
export function findSlowness(broker: NodeId, own: LatencyReport, reports: Reports): Finding | undefined {
  const peers = peersOf(broker, reports)
  const disk = own.directories.map((it) => slowDisk(it, own, peers)).find((it) => it !== undefined)
  return disk ?? starvedCpu(own, peers) ?? slowLink(broker, own, reports)
}

/** Whether the samples show that the cause is gone. Missing samples show nothing. */
export function hasRecovered({ broker, cause, subject }: Degradation, own: LatencyReport, reports: Reports): boolean {
  const peers = peersOf(broker, reports)
  const isGood = (ms: Millis, floorMs: Millis, peersMs: readonly Millis[]): boolean =>
    ms <= recoveredShare * Math.max(floorMs, slowRatio * (median(peersMs) ?? 0))
  if (cause === 'starved-cpu')
    return (
      isShortageShared(peers.map((it) => sustained(it.cpuWaitMs))) ||
      isGood(
        high(own.cpuWaitMs),
        floorsMs.cpu,
        peers.map((it) => sustained(it.cpuWaitMs)),
      )
    )
  if (cause === 'slow-link') {
    const links = linksOf(reports)
    const others = links.filter((it) => !it.ends.includes(broker)).map((it) => it.sustainedMs)
    const mine = links.filter((it) => it.ends.includes(broker))
    return mine.length > 0 && mine.every((it) => isGood(it.highMs - it.loopsMs, it.floorMs, others))
  }
  const directory = own.directories.find((it) => it.path === subject)
  if (directory === undefined) return true
  const others = peers.flatMap((it) => it.directories)
  const isSyncGood = isGood(
    high(directory.syncMs) - loopWaitMs(own),
    floorsMs.sync,
    others.map((it) => sustained(it.syncMs)),
  )
  const isAppendGood = isGood(
    high(directory.appendMs),
    floorsMs.append,
    others.map((it) => sustained(it.appendMs)),
  )
  return isAppendGood && (isSyncGood || !(directory.isDurable || directory.isSlow))
}

function slowDisk(directory: DirectoryLatency, own: LatencyReport, peers: readonly LatencyReport[]): Finding | undefined {
  const { path, bytesPerSecond, appendMs, syncMs, isDurable, isSlow } = directory
  const asBusy = peers.flatMap((it) => it.directories).filter((it) => isSlow || isAsBusy('disk', bytesPerSecond, it.bytesPerSecond))
  const peerAppends = asBusy.filter((it) => it.appendMs.length > 0).map((it) => highOrRising(it.appendMs))
  // A peer without durable topics probes rarely, so its first slow fsync must count.
  const peerSyncs = asBusy.filter((it) => it.syncMs.length > 0).map((it) => Math.max(...it.syncMs))
  const awaitedSyncMs = isDurable ? sustained(syncMs) - loopWaitMs(own) : 0
  if (isOutlier(sustained(appendMs), floorsMs.append, peerAppends)) return findingOf('slow-disk', path, appendMs, peerAppends)
  if (isOutlier(isSlow ? high(syncMs) : awaitedSyncMs, floorsMs.sync, peerSyncs))
    return findingOf('slow-disk', path, [high(syncMs)], peerSyncs)
  return undefined
}

function starvedCpu({ cpuCores, cpuWaitMs, loopDelayMs }: LatencyReport, peers: readonly LatencyReport[]): Finding | undefined {
  if (isShortageShared(peers.map((it) => highOrRising(it.cpuWaitMs)))) return undefined
  const peersMs = peers.filter((it) => isAsBusy('cpu', cpuCores, it.cpuCores)).map((it) => high(it.loopDelayMs))
  return isOutlier(sustained(cpuWaitMs), floorsMs.cpu, peersMs) ? findingOf('starved-cpu', '', loopDelayMs, peersMs) : undefined
}

/** One direction of a link. The delays are those beyond the baseline, so distance does not count. */
interface Link {
  readonly ends: readonly NodeId[]
  readonly baselineMs: Millis
  readonly floorMs: Millis
  readonly sustainedMs: Millis
  readonly highMs: Millis
  /** The delay that the event loops at both ends explain. */
  readonly loopsMs: Millis
}

/** Blames a broker if most of its links are slow. For one slow link between two otherwise sound brokers, it blames the higher id. */
function slowLink(broker: NodeId, own: LatencyReport, reports: Reports): Finding | undefined {
  const mine = linksOf(reports, (from, to) => from === broker || to === broker)
  // This runs for every report, so a sound broker must not cost a look at all links.
  if (mine.every((it) => it.sustainedMs <= it.floorMs)) return undefined
  const links = linksOf(reports)
  const others = links.filter((it) => !it.ends.includes(broker))
  const othersMs = others.map((it) => it.highMs)
  const slow = mine.filter((it) => isOutlier(it.sustainedMs - it.loopsMs, it.floorMs, othersMs))
  const farEnds = (list: readonly Link[]): NodeId[] => [...new Set(list.flatMap((it) => it.ends))].filter((id) => id !== broker)
  const [first, ...further] = farEnds(slow).sort((a, b) => a - b)
  if (first === undefined || !peersOf(broker, reports).some((it) => isAsBusy('link', own.cpuCores, it.cpuCores))) return undefined
  const adjacent = links.filter((it) => it.ends.includes(broker) !== it.ends.includes(first))
  const isBlamed =
    further.length > 0
      ? 2 * (further.length + 1) > farEnds(mine).length
      : broker > first && farEnds(mine).length > 1 && adjacent.every((it) => it.highMs < recoveredShare * it.floorMs)
  const roundTrips = (list: readonly Link[]): readonly Millis[] => list.map((it) => it.baselineMs + it.highMs)
  return isBlamed ? findingOf('slow-link', [first, ...further].join(), roundTrips(slow), roundTrips(others)) : undefined
}

function linksOf(reports: Reports, isWanted: (from: NodeId, to: NodeId) => boolean = () => true): readonly Link[] {
  return [...reports].flatMap(([from, report]) =>
    report.links.flatMap(({ broker: to, baselineMs, roundTripMs }) => {
      const far = reports.get(to)
      if (far === undefined || !isWanted(from, to)) return []
      return {
        ends: [from, to],
        baselineMs,
        floorMs: Math.max(floorsMs.link, baselineMs),
        sustainedMs: sustained(roundTripMs) - baselineMs,
        highMs: high(roundTripMs) - baselineMs,
        loopsMs: loopWaitMs(report) + loopWaitMs(far),
      }
    }),
  )
}

function isOutlier(ms: Millis, floorMs: Millis, peersMs: readonly Millis[]): boolean {
  return ms > floorMs && ms > slowRatio * (median(peersMs) ?? Infinity)
}

function isAsBusy(resource: keyof typeof similarLoads, ownLoad: number, peerLoad: number): boolean {
  return ownLoad <= similarLoads[resource].factor * peerLoad + similarLoads[resource].margin
}

function findingOf(cause: Finding['cause'], subject: string, ownMs: readonly Millis[], peersMs: readonly Millis[]): Finding {
  const toInt32 = (samples: readonly Millis[]): Millis => Math.min(intMax, Math.max(0, Math.round(median(samples) ?? 0))) || 0
  return { cause, subject, figureMs: toInt32(ownMs), peersMs: toInt32(peersMs) }
}

function peersOf(broker: NodeId, reports: Reports): readonly LatencyReport[] {
  return [...reports].filter(([id]) => id !== broker).map(([, report]) => report)
}

/** A timer waits for only a part of each pause of a starved broker, so the CPU wait counts again. */
function loopWaitMs({ loopDelayMs, cpuWaitMs }: LatencyReport): Millis {
  const pausedMs = highOrRising(cpuWaitMs)
  return loopDelaysPerRequest * (high(loopDelayMs) + (pausedMs >= starvedMs ? pausedMs : 0))
}

/** The level that all samples of a full series but one reach. */
function sustained(samples: readonly Millis[]): Millis {
  return descending(samples)[samplesPerSeries - 2] ?? 0
}

/** The higher of two middle values. */
function median(values: readonly number[]): number | undefined {
  return descending(values)[Math.floor((values.length - 1) / 2)]
}

function descending(values: readonly number[]): readonly number[] {
  return [...values].sort((a, b) => b - a)
}
