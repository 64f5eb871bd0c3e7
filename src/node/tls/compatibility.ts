import type { X509Certificate } from 'node:crypto'
import { type TlsChangeRules, TlsSettingError } from '../../base/tls-settings.ts'
import type { Credentials } from './credentials.ts'
import { subjectOf } from './distinguished-name.ts'
import { settingOf } from './stores.ts'

/** Kafka's further rules for a dynamic change (SslFactory.validateReconfiguration). @throws TlsSettingError */
export function checkCompatible(current: Credentials, next: Credentials, rules: TlsChangeRules): void {
  const { keystore, truststore } = next.settings
  if (truststore !== null && current.trusted === null) {
    throw new TlsSettingError(
      settingOf(truststore),
      'a trust store cannot be added to a listener that started without one; restart the node',
    )
  }
  if (keystore === null) return
  const setting = settingOf(keystore)
  const [before, after] = [subjectsOf(current), subjectsOf(next)]
  if (!rules.allowsDnChanges && before.toLowerCase() !== after.toLowerCase()) {
    throw new TlsSettingError(
      setting,
      `the Distinguished Name would change from ${before} to ${after}; keep it, or set ssl.allow.dn.changes`,
    )
  }
  const kept = next.entries.flatMap((it) => alternativeNamesOf(it.certificate))
  const lost = current.entries.flatMap((it) => alternativeNamesOf(it.certificate)).filter((name) => !kept.includes(name))
  if (!rules.allowsSanChanges && lost.length > 0) {
    throw new TlsSettingError(
      setting,
      `the new certificate lacks the SubjectAltNames ${lost.join(', ')}; keep them, or set ssl.allow.san.changes`,
    )
  }
}

export function subjectsOf({ entries }: Credentials): string {
  return [...new Set(entries.map((it) => JSON.stringify(subjectOf(it.certificate))))].sort().join(' and ')
}

/** Node.js escapes commas within a name. */
function alternativeNamesOf(certificate: X509Certificate): readonly string[] {
  return certificate.subjectAltName?.split(', ') ?? []
}
