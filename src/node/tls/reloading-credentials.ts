import type { X509Certificate } from 'node:crypto'
import { statSync } from 'node:fs'
import type { Clock, Log, Timer } from '../../base/ports.ts'
import { type CertificateStatus, type TlsChangeRules, TlsSettingError, type TlsSettings } from '../../base/tls-settings.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import { describe, expiryOf } from './certificates.ts'
import { checkCompatible, subjectsOf } from './compatibility.ts'
import { type Credentials, loadCredentials } from './credentials.ts'
import { subjectOf } from './distinguished-name.ts'
import { settingOf } from './stores.ts'

const pollIntervalMs: Millis = 1_000
/** A failed load is repeated even if no file changes: the process may have been out of descriptors, or a certificate not yet valid. */
const retryIntervalMs: Millis = 30_000
const dayMs: Millis = 24 * 60 * 60 * 1000
/** A short-lived certificate is reported only in the last quarter of its life, because it is normally renewed before that. */
const expiryWarningMsMax: Millis = 30 * dayMs

export interface CredentialPorts {
  readonly clock: Pick<Clock, 'after' | 'mono' | 'wall'>
  readonly log: Log
}

/**
 * The current credentials of one listener or client in one thread. New connections use them; open connections keep theirs.
 *
 * Invariants:
 *  1. `current` has always loaded completely. A failed load changes nothing, and is logged once for each cause.
 *  2. Changed files are loaded when two consecutive polls find them the same, so a file that is being written is not read.
 *
 * Polling follows symbolic links, so it sees the directory swap of a Kubernetes volume, which a watch on the file would miss.
 */
export class ReloadingCredentials {
  current: Credentials
  private readonly ports: CredentialPorts
  /** Differs from `current.settings` after a failed load. */
  private wanted: TlsSettings
  private attemptedVersion: string
  private polledVersion: string
  private failure: { readonly message: string; readonly retryAt: Millis } | null = null
  private warnAt: Millis = -Infinity
  private timer: Timer | null = null

  /** @throws TlsSettingError */
  constructor(ports: CredentialPorts, settings: TlsSettings) {
    this.ports = ports
    this.wanted = settings
    this.attemptedVersion = this.polledVersion = versionOfFiles(settings)
    this.current = loadCredentials(settings, ports.clock.wall())
    this.maybeWarnOfExpiry()
    this.pollLater()
  }

  /** @throws TlsSettingError if `next` cannot replace the current settings */
  validate(next: TlsSettings, rules: TlsChangeRules): void {
    checkCompatible(this.current, loadCredentials(next, this.ports.clock.wall()), rules)
  }

  /** Loads `next` if it or its files have changed. */
  update(next: TlsSettings): void {
    const isSame = JSON.stringify(next) === JSON.stringify(this.wanted)
    this.wanted = next
    if (!isSame || versionOfFiles(next) !== this.attemptedVersion) this.reload()
  }

  certificates(): CertificateStatus[] {
    const { settings, entries, trustedIssuers } = this.current
    const now = this.ports.clock.wall()
    return [...entries.flatMap((it) => it.chain), ...trustedIssuers].map((it) => ({
      owner: settings.owner,
      subject: subjectOf(it),
      isTrustAnchor: trustedIssuers.includes(it),
      expiresAt: expiryOf(it),
      needsRenewal: needsRenewal(it, now),
      isExpired: expiryOf(it) < now,
    }))
  }

  close(): void {
    this.timer?.cancel()
  }

  private pollLater(): void {
    this.timer = this.ports.clock.after(pollIntervalMs, () => this.poll(), pollIntervalMs / 2)
  }

  private poll(): void {
    this.pollLater()
    const version = versionOfFiles(this.wanted)
    const isStable = version === this.polledVersion
    this.polledVersion = version
    const isRetryDue = this.failure !== null && this.ports.clock.mono() >= this.failure.retryAt
    if (isStable && (version !== this.attemptedVersion || isRetryDue)) this.reload()
    this.maybeWarnOfExpiry()
  }

  private reload(): void {
    const { clock, log } = this.ports
    const { owner } = this.wanted
    const before = subjectsOf(this.current)
    this.attemptedVersion = versionOfFiles(this.wanted)
    try {
      this.current = loadCredentials(this.wanted, clock.wall())
    } catch (error) {
      if (!(error instanceof TlsSettingError)) throw error
      const message = `Failed to reload the TLS certificates of ${owner}, so the previous ones stay in use. ${error.message}.`
      if (message !== this.failure?.message) log.write('error', 'tls-reload-failed', message)
      this.failure = { message, retryAt: clock.mono() + retryIntervalMs }
      return
    }
    this.failure = null
    this.warnAt = -Infinity
    const after = subjectsOf(this.current)
    const change = after === before ? '' : ` The subject changed from ${before} to ${after}; check the ACLs and super.users that name it.`
    log.write(change === '' ? 'info' : 'warn', 'tls-reloaded', `Reloaded the TLS certificates of ${owner}.${change}`)
  }

  private maybeWarnOfExpiry(): void {
    const { clock, log } = this.ports
    const { settings, entries } = this.current
    if (settings.keystore === null || clock.mono() < this.warnAt) return
    const now = clock.wall()
    for (const certificate of entries.flatMap((it) => it.chain)) {
      if (!needsRenewal(certificate, now)) continue
      const expiry = expiryOf(certificate)
      // The next line follows in a day, or when the certificate expires.
      this.warnAt = clock.mono() + (expiry < now ? dayMs : Math.min(dayMs, expiry - now + 1))
      const date = `${expiry < now ? 'expired' : 'expires'} on ${new Date(expiry).toISOString()}`
      const remedy = `Replace it in ${settingOf(settings.keystore).name}; no restart is needed.`
      log.write(
        expiry < now ? 'error' : 'warn',
        'tls-certificate-expiring',
        `On ${settings.owner}, ${describe(certificate)} ${date}. ${remedy}`,
      )
    }
  }
}

function needsRenewal(certificate: X509Certificate, now: Timestamp): boolean {
  const expiry = expiryOf(certificate)
  return expiry - now <= Math.min(expiryWarningMsMax, (expiry - Date.parse(certificate.validFrom)) / 4)
}

/** Changes whenever one of the stores' files is written, replaced or removed. */
function versionOfFiles({ keystore, truststore }: TlsSettings): string {
  return [keystore, truststore].map((store) => (store?.kind === 'file' ? versionOfFile(store.location.value) : '')).join()
}

function versionOfFile(path: string): string {
  try {
    const { dev, ino, size, mtimeMs, ctimeMs } = statSync(path)
    return `${dev} ${ino} ${size} ${mtimeMs} ${ctimeMs}`
  } catch {
    return 'unreadable'
  }
}
