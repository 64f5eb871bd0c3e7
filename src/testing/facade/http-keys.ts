// A test may pass a server's settings, so HTTP keys that a test cluster cannot apply cause a warning and never an error.
import type { Config } from '../types.ts'

const listenerKey = 'odradek.http.listener'
const sslKey = 'odradek.http.ssl.enable'

/** Removes the HTTP keys, and returns the listener's port if the console can take it. */
export function takeHttpKeys(given: Config, hasConsoleOption: boolean): { config: Config; listenerPort?: number } {
  const { [listenerKey]: listener = '', [sslKey]: ssl, ...config } = given
  const port = /:(\d+)\s*$/.exec(String(listener))?.[1]
  if (String(ssl).trim().toLowerCase() === 'true')
    warnOfIgnored("the 'console' option serves only plain HTTP", `${listenerKey} and ${sslKey}`)
  else if (listener === '') return { config }
  else if (hasConsoleOption) warnOfIgnored("the 'console' option takes precedence")
  else if (port === undefined) warnOfIgnored('its value is not host:port')
  else return { config, listenerPort: Number(port) }
  return { config }
}

export function warnOfIgnored(reason: string, keys = listenerKey): void {
  process.emitWarning(`startCluster ignores ${keys}: ${reason}.`)
}
