// The `process_*` and `nodejs_*` families. They have the names, types and labels of prom-client's defaults, which Node dashboards query.
import { readdirSync, readFileSync } from 'node:fs'
import { constants, monitorEventLoopDelay, performance, PerformanceObserver } from 'node:perf_hooks'
import { getHeapSpaceStatistics } from 'node:v8'
import { counter, gauge } from '../../base/metrics/family.ts'
import { labels, MetricWriter } from '../../base/metrics/writer.ts'

/** Samples the event loop and the garbage collector from its creation on. */
export class ProcessMetrics {
  private readonly loopDelays = monitorEventLoopDelay()
  private readonly gcDurations = new GcDurations()
  private lagSeconds = 0
  private readonly procTexts = new Map<(writer: MetricWriter) => void, string>()

  constructor() {
    this.loopDelays.enable()
  }

  /** In Prometheus's text format. */
  scrape(): string {
    const writer = new MetricWriter()
    addProcess(writer)
    addHeapSpaces(writer)
    addActiveObjects(writer)
    this.addLoopLag(writer)
    for (const add of [addMemory, addVirtualMemory, addDescriptors]) {
      try {
        const part = new MetricWriter()
        add(part)
        this.procTexts.set(add, part.finish())
      } catch {
        // These read /proc, which only Linux has. While no file descriptor is free, the previous values are served.
      }
    }
    return [writer.finish(), ...this.procTexts.values(), this.gcDurations.text()].join('')
  }

  private addLoopLag(writer: MetricWriter): void {
    const delays = this.loopDelays
    const { min, max, mean, stddev } = delays
    const nanos = { min, max, mean, stddev, p50: delays.percentile(50), p90: delays.percentile(90), p99: delays.percentile(99) }
    delays.reset()
    for (const [name, value] of Object.entries(nanos))
      writer.add(gauge(`nodejs_eventloop_lag_${name}_seconds`, `Event-loop delay since the previous scrape (${name}).`), value / 1e9)
    writer.add(gauge('nodejs_eventloop_lag_seconds', 'Event-loop delay right after the previous scrape.'), this.lagSeconds)
    const start = performance.now()
    setImmediate(() => (this.lagSeconds = (performance.now() - start) / 1000))
  }
}

function addProcess(writer: MetricWriter): void {
  const { user, system } = process.cpuUsage()
  writer.add(counter('process_cpu_user_seconds_total', 'User CPU time.'), user / 1e6)
  writer.add(counter('process_cpu_system_seconds_total', 'System CPU time.'), system / 1e6)
  writer.add(counter('process_cpu_seconds_total', 'User and system CPU time.'), (user + system) / 1e6)
  writer.add(gauge('process_start_time_seconds', 'Start of the process, in Unix time.'), Math.round(performance.timeOrigin / 1000))
  const [major = '', minor = '', patch = ''] = process.versions.node.split('.')
  const version = { version: process.version, major, minor, patch }
  writer.add(gauge('nodejs_version_info', 'The version of Node.js.', Object.keys(version)), 1, labels(version))
}

function addMemory(writer: MetricWriter): void {
  const { rss, heapTotal, heapUsed, external } = process.memoryUsage()
  writer.add(gauge('process_resident_memory_bytes', 'Resident memory.'), rss)
  writer.add(gauge('nodejs_heap_size_total_bytes', 'Size of the JavaScript heap.'), heapTotal)
  writer.add(gauge('nodejs_heap_size_used_bytes', 'Used part of the JavaScript heap.'), heapUsed)
  writer.add(gauge('nodejs_external_memory_bytes', 'Memory of buffers and other objects outside the JavaScript heap.'), external)
}

function addVirtualMemory(writer: MetricWriter): void {
  const status = readFileSync('/proc/self/status', 'latin1')
  writer.add(gauge('process_virtual_memory_bytes', 'Virtual memory.'), numberAfter('VmSize:', status) * 1024)
  writer.add(gauge('process_heap_bytes', 'Size of the data segment.'), numberAfter('VmData:', status) * 1024)
}

function addDescriptors(writer: MetricWriter): void {
  // The listing includes its own descriptor.
  writer.add(gauge('process_open_fds', 'Open file descriptors.'), readdirSync('/proc/self/fd').length - 1)
  const limits = readFileSync('/proc/self/limits', 'latin1')
  writer.add(gauge('process_max_fds', 'Limit on open file descriptors.'), numberAfter('Max open files', limits))
}

function numberAfter(key: string, text: string): number {
  return Number(new RegExp(`^${key}\\s+(\\d+)`, 'm').exec(text)?.[1])
}

function addHeapSpaces(writer: MetricWriter): void {
  const total = gauge('nodejs_heap_space_size_total_bytes', 'Size of a heap space.', ['space'])
  const used = gauge('nodejs_heap_space_size_used_bytes', 'Used part of a heap space.', ['space'])
  const available = gauge('nodejs_heap_space_size_available_bytes', 'Available part of a heap space.', ['space'])
  for (const it of getHeapSpaceStatistics()) {
    const space = labels({ space: it.space_name.replace(/_space$/, '') })
    writer.add(total, it.space_size, space)
    writer.add(used, it.space_used_size, space)
    writer.add(available, it.space_available_size, space)
  }
}

function addActiveObjects(writer: MetricWriter): void {
  const types = {
    resources: process.getActiveResourcesInfo(),
    handles: classNames('_getActiveHandles'),
    requests: classNames('_getActiveRequests'),
  }
  for (const [kind, names] of Object.entries(types)) {
    const family = gauge(`nodejs_active_${kind}`, `Active ${kind} of the event loop.`, ['type'])
    for (const [type, all] of Map.groupBy(names, (it) => it)) writer.add(family, all.length, labels({ type }))
  }
}

/** `method` is undocumented, so a version of Node.js may lack it. */
function classNames(method: string): string[] {
  const list: (() => readonly (object | undefined)[]) | undefined = Reflect.get(process, method)
  return list?.call(process).flatMap((it) => it?.constructor?.name ?? []) ?? []
}

const gcKinds: ReadonlyMap<unknown, string> = new Map([
  [constants.NODE_PERFORMANCE_GC_MAJOR, 'major'],
  [constants.NODE_PERFORMANCE_GC_MINOR, 'minor'],
  [constants.NODE_PERFORMANCE_GC_INCREMENTAL, 'incremental'],
  [constants.NODE_PERFORMANCE_GC_WEAKCB, 'weakcb'],
])
const gcBoundsSeconds = [0.001, 0.01, 0.1, 1, 2, 5, Infinity]

/** The node's only Prometheus histogram, a type that `MetricWriter` does not have. */
class GcDurations {
  private readonly kinds = new Map<string, { sum: number; readonly buckets: readonly { readonly bound: number; count: number }[] }>()

  constructor() {
    new PerformanceObserver((list) => {
      for (const entry of list.getEntries()) {
        const kind = gcKinds.get(Object(Reflect.get(entry, 'detail')).kind)
        if (kind !== undefined) this.record(kind, entry.duration / 1000)
      }
    }).observe({ entryTypes: ['gc'] })
  }

  text(): string {
    const name = 'nodejs_gc_duration_seconds'
    let text = `# HELP ${name} Duration of garbage collections.\n# TYPE ${name} histogram\n`
    for (const [kind, { sum, buckets }] of this.kinds) {
      for (const { bound, count } of buckets)
        text += `${name}_bucket{${labels({ le: bound === Infinity ? '+Inf' : bound, kind })}} ${count}\n`
      text += `${name}_sum{kind="${kind}"} ${sum}\n${name}_count{kind="${kind}"} ${buckets.at(-1)?.count}\n`
    }
    return text
  }

  private record(kind: string, seconds: number): void {
    const durations = this.kinds.getOrInsertComputed(kind, () => ({
      sum: 0,
      buckets: gcBoundsSeconds.map((bound) => ({ bound, count: 0 })),
    }))
    durations.sum += seconds
    for (const bucket of durations.buckets) if (seconds <= bucket.bound) bucket.count += 1
  }
}
