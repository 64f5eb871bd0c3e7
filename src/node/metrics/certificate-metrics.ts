import { connectionFamilies } from '../../base/metrics/families/requests.ts'
import { labels, type MetricWriter } from '../../base/metrics/writer.ts'
import type { CertificateStatus } from '../../base/tls-settings.ts'

/** Threads and key entries can repeat a subject. Its series then shows the earliest expiry. */
export function writeCertificateMetrics(writer: MetricWriter, certificates: readonly CertificateStatus[]): void {
  const series = certificates
    .toSorted((a, b) => b.expiresAt - a.expiresAt)
    .map((it) => [labels({ owner: it.owner, store: it.isTrustAnchor ? 'trust' : 'key', subject: it.subject }), it] as const)
  for (const [key, { expiresAt, needsRenewal }] of new Map(series)) {
    writer.add(connectionFamilies.certificateExpiry, expiresAt / 1000, key)
    writer.add(connectionFamilies.certificateExpiring, Number(needsRenewal), key)
  }
}
