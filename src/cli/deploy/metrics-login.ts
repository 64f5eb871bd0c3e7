// The login of Prometheus. The description and the hosts get only the password's digest, so cluster.json can still be committed.
import { hash } from 'node:crypto'
import type { ClusterDescription } from './description.ts'

export const metricsPasswordName = 'metrics-password'
const digestsKey = 'odradek.metrics.password.sha256'

/** The digests of a `--set` stay valid too. */
export function withMetricsLogin(description: ClusterDescription, password: string): ClusterDescription {
  if (!description.isSecure) return description
  const { settings } = description
  const digests = [hash('sha256', password), settings[digestsKey] ?? ''].filter((it) => it !== '')
  return { ...description, settings: { ...settings, [digestsKey]: digests.join(',') } }
}
