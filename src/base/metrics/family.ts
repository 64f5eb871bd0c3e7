/** One metric name, with its type and label names. */
export interface MetricFamily {
  readonly name: string
  readonly type: 'counter' | 'gauge'
  readonly labels: readonly string[]
  readonly help: string
}

/** Related families: one section of the reference page. */
export interface FamilyGroup {
  readonly title: string
  readonly families: readonly MetricFamily[]
}

/** A distribution as the JMX exporter presents it: a gauge with a `quantile` label, and a counter of the samples. */
export interface QuantileFamilies {
  readonly quantiles: MetricFamily
  readonly count: MetricFamily
}

export function gauge(name: string, help: string, labels: readonly string[] = []): MetricFamily {
  return { name, type: 'gauge', labels, help }
}

export function counter(name: string, help: string, labels: readonly string[] = []): MetricFamily {
  return { name, type: 'counter', labels, help }
}

export function quantiles(name: string, help: string, labels: readonly string[] = []): QuantileFamilies {
  return { quantiles: gauge(name, help, [...labels, 'quantile']), count: counter(`${name}_count`, `Samples of ${name}.`, labels) }
}

export function familyGroup(title: string, members: Readonly<Record<string, MetricFamily | QuantileFamilies>>): FamilyGroup {
  return { title, families: Object.values(members).flatMap((member) => ('name' in member ? [member] : [member.quantiles, member.count])) }
}
