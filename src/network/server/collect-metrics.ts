import type { Millis } from '../../base/units.ts'
import { connectionFamilies, requestFamilies as families } from '../../base/metrics/families/requests.ts'
import { distributionOf, Histogram } from '../../base/metrics/histogram.ts'
import { labels, type MetricWriter } from '../../base/metrics/writer.ts'
import { apis } from '../../protocol/apis.ts'
import { errorName } from '../../protocol/errors.ts'
import type { ServerConnection } from './connection.ts'
import { ApiMetrics, type RequestMetrics, requestPhases } from './request-metrics.ts'
import type { Server } from './serve.ts'

/** Clients choose the names of their software. A listener reports the most frequent ones, and the rest as "other". */
export const softwareSeriesMax = 100
const softwareCharsMax = 64

const delayedApis = [apis.produce, apis.fetch, apis.deleteRecords]

/** Like Kafka, it reports fetches both as Fetch and as FetchConsumer or FetchFollower, and their errors only as Fetch. */
export function collectRequests(writer: MetricWriter, metrics: RequestMetrics, now: Millis): void {
  for (const { key, name } of Object.values(apis)) {
    // Dashboards expect Produce and Fetch before their first request.
    const own = metrics.byApi[key] ?? (key === apis.produce.key || key === apis.fetch.key ? new ApiMetrics() : undefined)
    if (own === undefined) continue
    const parts = key === apis.fetch.key ? [own, metrics.followerFetches] : [own]
    addRequests(writer, name, parts, now)
    addErrors(writer, name, parts)
    if (key !== apis.fetch.key) continue
    addRequests(writer, 'FetchConsumer', [own], now)
    addRequests(writer, 'FetchFollower', [metrics.followerFetches], now)
  }
}

function addRequests(writer: MetricWriter, request: string, parts: readonly ApiMetrics[], now: Millis): void {
  const pairs = labels({ request })
  for (const phase of requestPhases) {
    const histograms = parts.map((part) => part[phase])
    writer.addDistribution(families[phase], distributionOf(Histogram.merge(histograms, now), now), pairs)
  }
  for (const [version, count] of sumByKey(parts.flatMap(({ byVersion }) => [...byVersion.entries()])))
    if (count > 0) writer.add(families.requests, count, labels({ request, version }))
}

function addErrors(writer: MetricWriter, request: string, parts: readonly ApiMetrics[]): void {
  const counts = parts.flatMap(({ errors, withoutError }) => [[0, withoutError] as const, ...errors])
  for (const [error, count] of sumByKey(counts.map(([code, count]) => [errorName(code), count])))
    writer.add(families.errors, count, labels({ request, error }))
  const throttled = parts.reduce((sum, part) => sum + part.throttled, 0)
  writer.add(families.throttled, throttled, labels({ request }))
}

export function collectConnections(writer: MetricWriter, servers: readonly Server[]): void {
  const waiting = new Map<number, number>()
  let unsent = 0
  for (const server of servers) {
    addListener(writer, server)
    for (const connection of server.connections) {
      unsent += connection.unsentResponses
      for (const apiKey of connection.waitingApiKeys()) waiting.set(apiKey, (waiting.get(apiKey) ?? 0) + 1)
    }
  }
  writer.add(families.responseQueueSize, unsent)
  for (const { key, name } of delayedApis) writer.add(families.purgatory, waiting.get(key) ?? 0, labels({ delayedOperation: name }))
}

function addListener(writer: MetricWriter, { listenerName: listener, counts, connections }: Server): void {
  // One thread does the work of Kafka's network processors.
  const processor = { listener, networkProcessor: 0 }
  const all = [...connections]
  writer.add(connectionFamilies.open, all.length, labels(processor))
  writer.add(connectionFamilies.closed, counts.opened - all.length, labels(processor))
  for (const name of ['opened', 'authenticated', 'authenticationFailed'] as const)
    writer.add(connectionFamilies[name], counts[name], labels(processor))
  for (const name of ['refused', 'closedForError'] as const) writer.add(connectionFamilies[name], counts[name], labels({ listener }))
  writer.add(connectionFamilies.paused, all.filter(({ isPaused }) => isPaused).length, labels({ listener }))
  for (const [software, count] of countSoftware(all)) {
    const [clientSoftwareName = '', clientSoftwareVersion = ''] = software.split(' ')
    writer.add(connectionFamilies.software, count, labels({ clientSoftwareName, clientSoftwareVersion, ...processor }))
  }
}

/** The keys are "name version". ApiVersions rejects a space in either. */
function countSoftware(connections: readonly ServerConnection[]): ReadonlyMap<string, number> {
  const shown = (text: string): string => (text === '' ? 'unknown' : text.slice(0, softwareCharsMax))
  const counts = sumByKey(connections.map((it) => [`${shown(it.softwareName)} ${shown(it.softwareVersion)}`, 1]))
  const ranked = [...counts].sort((a, b) => b[1] - a[1])
  return sumByKey(ranked.map(([software, count], rank) => [rank < softwareSeriesMax ? software : 'other other', count]))
}

function sumByKey<Key>(entries: readonly (readonly [Key, number])[]): ReadonlyMap<Key, number> {
  const sums = new Map<Key, number>()
  for (const [key, count] of entries) sums.set(key, (sums.get(key) ?? 0) + count)
  return sums
}
