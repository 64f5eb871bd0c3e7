import { performance } from 'node:perf_hooks'
import { ContainedErrors } from '../../base/containment.ts'
import type { Log } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { isFamilyName } from '../../base/metrics/catalogue.ts'
import { requestFamilies } from '../../base/metrics/families/requests.ts'
import { scrapeFamilies } from '../../base/metrics/families/scrape.ts'
import { MetricWriter, type ScrapeOptions } from '../../base/metrics/writer.ts'
import type { MetricCollector } from '../parts.ts'
import { ProcessMetrics } from './process-metrics.ts'

/** Serves the scrapes of one node. It is created by the first scrape, so a node that is never scraped does not sample its event loop. */
export class Scraper {
  private readonly processMetrics = new ProcessMetrics()
  private readonly loopIdle = new LoopIdle()
  private readonly containedErrors: ContainedErrors

  constructor(log: Log) {
    this.containedErrors = new ContainedErrors(log)
  }

  /** @throws RangeError if `options.families` has an unknown name */
  async scrape(collectors: readonly MetricCollector[], options: ScrapeOptions): Promise<string> {
    const { detailed = false, families = [] } = options
    const unknown = families.find((name) => !isFamilyName(name))
    if (unknown !== undefined) throw new RangeError(`Unknown metric family ${JSON.stringify(unknown)}. See docs/reference/metrics.md.`)
    const writer = new MetricWriter(options)
    const results = await Promise.allSettled(collectors.map(async (collector) => collector.collectMetrics?.(writer)))
    const failures = results.filter((result) => result.status === 'rejected')
    for (const { reason } of failures) this.containedErrors.report('task', 'Some metrics are missing from a scrape', reason)
    const idle = this.loopIdle.read()
    writer.add(requestFamilies.handlerIdle, idle)
    writer.add(requestFamilies.networkIdle, idle)
    writer.add(scrapeFamilies.failedCollectors, failures.length)
    // Otherwise the writer adds its count.
    if (options.withholdsNames !== true) writer.add(scrapeFamilies.withheldSeries, 0)
    return writer.finish() + (detailed || families.length > 0 ? '' : this.processMetrics.scrape())
  }
}

const windowMsMin: Millis = 10_000

/** Measures the idle share of this thread's event loop since an earlier reading. Frequent readings do not shorten the window. */
class LoopIdle {
  private older = { idle: 0, active: 0, utilization: 0 }
  private newer = this.older

  /** From 0 to 1. The first reading covers the life of the process. */
  read(): number {
    const now = performance.eventLoopUtilization()
    if (now.idle + now.active - (this.newer.idle + this.newer.active) >= windowMsMin) {
      this.older = this.newer
      this.newer = now
    }
    const idle = now.idle - this.older.idle
    const elapsed = idle + now.active - this.older.active
    return elapsed > 0 ? Math.min(1, idle / elapsed) : 0
  }
}
