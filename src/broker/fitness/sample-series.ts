import type { Millis } from '../../base/units.ts'
import { samplesPerSeries } from '../../protocol/latency-report.ts'

const sampleAgeMsMax: Millis = 15_000

/** The means of the latest periods that had a measurement. */
export class SampleSeries {
  private samples: readonly { readonly at: Millis; readonly value: number }[] = []
  private sum = 0
  private count = 0

  get mean(): number {
    return this.samples.reduce((sum, it) => sum + it.value, 0) / Math.max(1, this.samples.length)
  }

  add(value: number): void {
    this.sum += value
    this.count += 1
  }

  /** Returns the samples, oldest first. An inconclusive one empties the series, because the earlier ones may no longer hold. */
  endPeriod(now: Millis, isInconclusive: (value: number) => boolean = () => false): readonly number[] {
    const latest = this.count === 0 ? [] : [{ at: now, value: this.sum / this.count }]
    const all = latest.some((it) => isInconclusive(it.value)) ? [] : [...this.samples, ...latest]
    this.samples = all.filter((it) => now - it.at <= sampleAgeMsMax).slice(-samplesPerSeries)
    this.sum = 0
    this.count = 0
    return this.samples.map((it) => it.value)
  }
}
