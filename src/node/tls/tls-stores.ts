import type { TlsStores } from '../../base/ports.ts'
import { type CertificateStatus, type TlsChangeRules, TlsSettingError, type TlsSettings } from '../../base/tls-settings.ts'
import type { CredentialPorts, ReloadingCredentials } from './reloading-credentials.ts'

/** The credentials of one thread, by the settings with which the node started. The TLS code is loaded on first use. */
export class SystemTlsStores implements TlsStores {
  private readonly ports: CredentialPorts
  private readonly loaded = new Map<string, ReloadingCredentials>()
  /** Dynamic settings, which may arrive before the first use of the credentials. */
  private readonly updates = new Map<string, TlsSettings>()
  private isClosed = false

  constructor(ports: CredentialPorts) {
    this.ports = ports
  }

  /** Rejects with TlsSettingError. */
  async credentialsOf(initial: TlsSettings): Promise<ReloadingCredentials> {
    const { ReloadingCredentials } = await import('./reloading-credentials.ts')
    const key = JSON.stringify(initial)
    const credentials = this.loaded.get(key) ?? new ReloadingCredentials(this.ports, this.updates.get(key) ?? initial)
    this.loaded.set(key, credentials)
    if (this.isClosed) credentials.close()
    return credentials
  }

  async load(initial: TlsSettings): Promise<void> {
    await this.credentialsOf(initial)
  }

  problemOf(initial: TlsSettings, next: TlsSettings, rules: TlsChangeRules): string | null {
    try {
      this.loaded.get(JSON.stringify(initial))?.validate(next, rules)
      return null
    } catch (error) {
      if (error instanceof TlsSettingError) return error.message
      throw error
    }
  }

  update(initial: TlsSettings, next: TlsSettings): void {
    const key = JSON.stringify(initial)
    this.updates.set(key, next)
    this.loaded.get(key)?.update(next)
  }

  currentOf(initial: TlsSettings): TlsSettings {
    return this.loaded.get(JSON.stringify(initial))?.current.settings ?? initial
  }

  certificates(): readonly CertificateStatus[] {
    return [...this.loaded.values()].flatMap((it) => it.certificates())
  }

  /** Stops watching files. */
  close(): void {
    this.isClosed = true
    for (const credentials of this.loaded.values()) credentials.close()
  }
}
