import type { Log } from '../base/ports.ts'
import { TlsSettingError } from '../base/tls-settings.ts'
import type { Environment } from '../config/environment.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { protectTlsListeners, tlsListenersOf } from '../network/server/listener-tls.ts'
import { checkLayout } from './brokers/layout.ts'
import { ensembleUse } from './ensemble-dialer.ts'
import { StartProblem } from './exit-codes.ts'
import { jaasFileOf } from './jaas-file.ts'
import { environmentName, type PlacedProblem, readServerConfig } from './server-properties.ts'
import { type ServerArguments, sourcesOf } from './server-sources.ts'
import { SystemClock } from './system/clock.ts'
import { pathExists } from './system/files.ts'
import { SystemTlsStores } from './tls/tls-stores.ts'

export interface ConfigFinding {
  /** An error prevents a start, or cuts the node off. A note names a Kafka property that has no effect in Odradek. */
  readonly level: 'error' | 'warning' | 'note'
  /** The file and line, or the environment variable. */
  readonly place: string
  /** Null if the finding is not about one property. */
  readonly key: string | null
  readonly message: string
}

/**
 * Reads a node's configuration, its JAAS file and its key stores with the code of a real start. It writes no file and opens no socket.
 * @throws StartProblem if the configuration cannot be read
 */
export async function checkConfig(given: ServerArguments, environment: Environment): Promise<readonly ConfigFinding[]> {
  const findings: ConfigFinding[] = []
  const logAt = (place: string): Log => ({
    write: (level, _event, message) => {
      if (level === 'warn' || level === 'error') findings.push({ level: 'warning', place, key: null, message })
    },
  })
  const { path, variables, overrides } = sourcesOf(given, environment, pathExists, logAt(environmentName))
  const { config, problems, warnings } = readServerConfig(path, overrides, variables, jaasFileOf(environment))
  const add = (level: ConfigFinding['level'], { place, name, message }: PlacedProblem): void =>
    void findings.push({ level, place, key: name, message: `${name} ${message}` })
  for (const it of problems) add('error', it)
  for (const it of warnings.toSorted((a, b) => a.line - b.line)) add(it.reason === 'no-effect' ? 'note' : 'warning', it)
  const place = path ?? environmentName
  for (const message of config === null ? [] : [...layoutProblems(config), ...(await storeProblems(config, logAt(place)))])
    findings.push({ level: 'error', place, key: null, message })
  return (['error', 'warning', 'note'] as const).flatMap((level) => findings.filter((it) => it.level === level))
}

function layoutProblems(config: ServerConfig): readonly string[] {
  try {
    if (config.serverBrokers.count > 1) checkLayout(config)
    return []
  } catch (error) {
    if (!(error instanceof StartProblem)) throw error
    return [error.message]
  }
}

/** Listeners often share a store, so each problem is returned once. A set-up that works in some clusters is logged as a warning. */
async function storeProblems(config: ServerConfig, log: Log): Promise<ReadonlySet<string>> {
  const stores = new SystemTlsStores({ clock: new SystemClock(), log })
  const problems = new Set<string>()
  const warnings = new Set<string>()
  const ensemble = config.zookeeper?.tls ?? null
  protectTlsListeners(stores, config, null)
  if (ensemble !== null) stores.protect(ensemble, ensembleUse(config.zookeeper?.connect ?? ''))
  for (const settings of [...tlsListenersOf(config).map(({ initial }) => initial), ...(ensemble === null ? [] : [ensemble])]) {
    try {
      const credentials = await stores.credentialsOf(settings)
      credentials.close()
      for (const { message, isCertain } of await credentials.mistakes()) (isCertain ? problems : warnings).add(message)
    } catch (error) {
      if (!(error instanceof TlsSettingError)) throw error
      problems.add(error.message)
    }
  }
  for (const message of warnings) if (!problems.has(message)) log.write('warn', 'tls-certificate-unusable', message)
  return problems
}
