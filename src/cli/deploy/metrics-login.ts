// The login of Prometheus. The description and the hosts get only the password's digest, so cluster.json can still be committed.
import { hash } from 'node:crypto'
import { hasKafkaDefaults } from '../../admin/kafka-defaults.ts'
import type { ClusterDescription } from './description.ts'
import type { Intent } from './intent.ts'

export const metricsPasswordName = 'metrics-password'
const digestsKey = 'odradek.metrics.password.sha256'

/** The digests of a `--set` stay valid too. */
export function withMetricsLogin(description: ClusterDescription, password: string): ClusterDescription {
  if (!description.isSecure) return description
  const { settings } = description
  const digests = [hash('sha256', password), settings[digestsKey] ?? ''].filter((it) => it !== '')
  return { ...description, settings: { ...settings, [digestsKey]: digests.join(',') } }
}

/** Releases up to 0.8.0 gave all metrics to anyone, so their `init` created no password. `from` and `to` are versions. */
export function metricsLoginWarnings(
  { isSecure }: ClusterDescription,
  { settings, hosts }: Intent,
  from: string | null,
  to: string | null,
): string[] {
  const isUpgrade = hasKafkaDefaults(from) && to !== null && !hasKafkaDefaults(to)
  if (!isSecure || !isUpgrade || [settings, ...Object.values(hosts)].some((it) => (it[digestsKey] ?? '') !== '')) return []
  return [
    'The cluster has no metrics password. After this upgrade, a scrape without a login gets no metrics of topics and groups, so their alerts ' +
      `cannot fire. Add --set ${digestsKey}=DIGEST, as docs/operations/upgrade.md#keep-the-metrics-of-topics-and-groups describes.`,
  ]
}
