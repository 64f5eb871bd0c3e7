import { connectionFamilies } from '../../base/metrics/families/requests.ts'
import { labels, type MetricWriter } from '../../base/metrics/writer.ts'
import type { CertificateStatus, StoreProblem } from '../../base/tls-settings.ts'

/** Threads and key entries can repeat a subject. Its series then shows the earliest expiry. */
export function writeCertificateMetrics(
  writer: MetricWriter,
  certificates: readonly CertificateStatus[],
  problems: readonly StoreProblem[],
): void {
  for (const owner of new Set([...certificates, ...problems].map((it) => it.owner)))
    writer.add(connectionFamilies.reloadRefused, Number(problems.some((it) => it.owner === owner && it.isRefusal)), labels({ owner }))
  const series = certificates
    .toSorted((a, b) => b.expiresAt - a.expiresAt)
    .map((it) => [labels({ owner: it.owner, store: it.isTrustAnchor ? 'trust' : 'key', subject: it.subject }), it] as const)
  for (const [key, { expiresAt, needsRenewal }] of new Map(series)) {
    writer.add(connectionFamilies.certificateExpiry, expiresAt / 1000, key)
    writer.add(connectionFamilies.certificateExpiring, Number(needsRenewal), key)
  }
}
