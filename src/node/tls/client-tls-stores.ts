import type { TlsSettings } from '../../base/tls-settings.ts'
import type { CredentialPorts, ReloadingCredentials } from './reloading-credentials.ts'

export interface CredentialSource {
  /** Rejects with TlsSettingError. */
  credentialsOf(settings: TlsSettings): Promise<ReloadingCredentials>
}

/** A client's credentials follow their files, without a node's checks and dynamic settings. The TLS code is loaded on first use. */
export function clientTlsStores(ports: CredentialPorts): CredentialSource {
  const loaded = new Map<string, ReloadingCredentials>()
  return {
    async credentialsOf(settings) {
      const { ReloadingCredentials } = await import('./reloading-credentials.ts')
      const key = JSON.stringify(settings)
      const credentials = loaded.getOrInsertComputed(key, () => new ReloadingCredentials(ports, settings))
      return credentials
    },
  }
}
