import { collectDefaultMetrics, Registry } from 'prom-client'
import { ContainedErrors } from '../../base/containment.ts'
import type { Log } from '../../base/ports.ts'
import { isFamilyName } from '../../base/metrics/catalogue.ts'
import { requestFamilies } from '../../base/metrics/families/requests.ts'
import { scrapeFamilies } from '../../base/metrics/families/scrape.ts'
import { MetricWriter, type ScrapeOptions } from '../../base/metrics/writer.ts'
import type { MetricCollector } from '../parts.ts'
import { LoopIdle } from './loop-idle.ts'

/** Serves the scrapes of one node. It is created by the first scrape, so a node that is never scraped does not sample its event loop. */
export class Scraper {
  private readonly processMetrics = new Registry()
  private readonly loopIdle = new LoopIdle()
  private readonly containedErrors: ContainedErrors

  constructor(log: Log) {
    this.containedErrors = new ContainedErrors(log)
    collectDefaultMetrics({ register: this.processMetrics })
    // These gauges have a counter's suffix, which promtool rejects. Each is the sum of the family without the suffix.
    for (const kind of ['handles', 'requests', 'resources']) this.processMetrics.removeSingleMetric(`nodejs_active_${kind}_total`)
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
    return writer.finish() + (detailed || families.length > 0 ? '' : await this.processMetrics.metrics())
  }
}
