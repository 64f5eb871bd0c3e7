// @needs own-process
import assert from 'node:assert/strict'
import type { TlsSettings } from '../../base/tls-settings.ts'
import { tlsSettingsOf } from '../../config/tls-configs.ts'
import type { IssuedCertificate } from './test-authority.ts'

export function settingsOf(properties: Readonly<Record<string, string>>): TlsSettings {
  const report = (name: string, problem: string): void => assert.fail(`${name} ${problem}`)
  const settings = tlsSettingsOf(new Map(Object.entries(properties)), { name: 'SSL', protocol: 'SSL' }, report)
  assert(settings !== undefined)
  return settings
}

export function inlineSettings(own: IssuedCertificate | null, trusted: string, others: Readonly<Record<string, string>> = {}): TlsSettings {
  return settingsOf({
    'ssl.keystore.type': 'PEM',
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.certificates': trusted,
    ...(own === null ? {} : { 'ssl.keystore.key': own.key, 'ssl.keystore.certificate.chain': own.certificate }),
    ...others,
  })
}
