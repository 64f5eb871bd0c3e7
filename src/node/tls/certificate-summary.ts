import type { X509Certificate } from 'node:crypto'
import type { CertificateSummary } from '../../base/tls-settings.ts'
import { expiryOf } from './certificates.ts'
import { issuerOf, subjectOf } from './distinguished-name.ts'

export function summaryOf(certificate: X509Certificate): CertificateSummary {
  return {
    subject: subjectOf(certificate),
    issuer: issuerOf(certificate),
    fingerprint: certificate.fingerprint256,
    expiresAt: expiryOf(certificate),
  }
}
