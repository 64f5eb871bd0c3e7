import { scrapeFamilies } from './families/scrape.ts'
import type { MetricFamily, QuantileFamilies } from './family.ts'
import { type Distribution, quantileLabels } from './histogram.ts'

/** The cardinality guard: a family with more series than this is served only by a detailed scrape. */
export const seriesPerFamilyMax = 2_000

export interface ScrapeOptions {
  /** Turns the cardinality guard off, and leaves out the process metrics. */
  readonly detailed?: boolean
  /** Restricts the scrape to these family names. Absent or empty selects all. */
  readonly families?: readonly string[]
  /** Leaves out each series that has a value for one of `nameLabels`. Removing only the label would create duplicate series. */
  readonly withholdsNames?: boolean
}

/** The labels that hold names of topics or groups. */
export const nameLabels: readonly string[] = ['topic', 'group', 'consumergroup', 'selection']
/** A value cannot imitate a pair, because its quotes are escaped. */
const namePair = new RegExp(`(?:^|,)(?:${nameLabels.join('|')})="[^"]`)

declare const labelsBrand: unique symbol
/** Escaped label pairs. Create them once for all the families of a partition or topic. */
export type Labels = string & { readonly [labelsBrand]: true }

export function labels(values: Readonly<Record<string, string | number>>): Labels {
  let text = ''
  for (const name in values) text += `${text === '' ? '' : ','}${name}="${escapeValue(String(values[name]))}"`
  return text as Labels
}

const noLabels = labels({})
/** The format has no escape for control characters other than the line feed, and the output is often read in a terminal. */
const needsEscape = /\\x|[\\"\p{Cc}]/gu
const escapes: Readonly<Record<string, string>> = { '\\x': '\\\\x5cx', '\\': '\\\\', '"': '\\"', '\n': '\\n' }

function escapeValue(value: string): string {
  // Prometheus rejects duplicate series, so a control character gets a visible code, and so does a backslash that looks like one.
  return value.replace(needsEscape, (found) => escapes[found] ?? `\\\\x${found.charCodeAt(0).toString(16).padStart(2, '0')}`)
}

interface FamilyText {
  totals: string
  series: string
  seriesCount: number
}

/**
 * Builds one response in Prometheus's text format 0.0.4. Samples may be added in any order. A family that exceeds the guard loses all its
 * series except the totals, because a sum over some of them would look right and be wrong.
 */
export class MetricWriter {
  private readonly seriesMax: number
  private readonly selected: ReadonlySet<string> | null
  private readonly texts = new Map<MetricFamily, FamilyText>()
  private readonly withholdsNames: boolean
  private withheldCount = 0

  constructor({ detailed = false, families = [], withholdsNames = false }: ScrapeOptions = {}) {
    this.withholdsNames = withholdsNames
    this.seriesMax = detailed ? Infinity : seriesPerFamilyMax
    this.selected = families.length === 0 ? null : new Set(families)
  }

  /** Lets a collector skip expensive work. */
  wants(family: MetricFamily): boolean {
    return this.selected === null || this.selected.has(family.name)
  }

  add(family: MetricFamily, value: number, pairs = noLabels): void {
    if (!this.wants(family) || this.maybeWithhold(pairs)) return
    const text = this.textOf(family)
    text.seriesCount += 1
    text.series = text.seriesCount > this.seriesMax ? '' : text.series + line(family, value, pairs)
  }

  /** Adds a series that the guard never removes: the broker's total in a family that also has a series per topic. */
  addTotal(family: MetricFamily, value: number, pairs = noLabels): void {
    if (this.wants(family) && !this.maybeWithhold(pairs)) this.textOf(family).totals += line(family, value, pairs)
  }

  addDistribution(families: QuantileFamilies, { count, values }: Distribution, pairs = noLabels): void {
    this.add(families.count, count, pairs)
    quantileLabels.forEach((quantile, at) => {
      const all = `${pairs}${pairs === '' ? '' : ','}quantile="${quantile}"` as Labels
      this.add(families.quantiles, Number((values[at] ?? 0).toPrecision(4)), all)
    })
  }

  /** Call it once, after the last sample. */
  finish(): string {
    let response = ''
    let omitted = ''
    for (const [family, { totals, series, seriesCount }] of this.texts) {
      if (seriesCount > this.seriesMax) omitted += line(scrapeFamilies.omittedSeries, seriesCount, labels({ family: family.name }))
      if (totals !== '' || series !== '') response += header(family) + totals + series
    }
    const { withheldSeries } = scrapeFamilies
    if (this.withholdsNames) response += header(withheldSeries) + line(withheldSeries, this.withheldCount, noLabels)
    return omitted === '' ? response : response + header(scrapeFamilies.omittedSeries) + omitted
  }

  private maybeWithhold(pairs: Labels): boolean {
    if (!this.withholdsNames || !namePair.test(pairs)) return false
    this.withheldCount += 1
    return true
  }

  private textOf(family: MetricFamily): FamilyText {
    let text = this.texts.get(family)
    if (text === undefined) {
      text = { totals: '', series: '', seriesCount: 0 }
      this.texts.set(family, text)
    }
    return text
  }
}

function header({ name, help, type }: MetricFamily): string {
  return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`
}

function line({ name }: MetricFamily, value: number, pairs: Labels): string {
  const number = value === Infinity ? '+Inf' : value === -Infinity ? '-Inf' : value
  return pairs === '' ? `${name} ${number}\n` : `${name}{${pairs}} ${number}\n`
}
