import type { ClientSecurity } from '../../config/client-security.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import type { Endpoint } from '../../network/client/connections.ts'
import { readClientProperties } from '../../node/client-properties.ts'
import { usageError } from './context.ts'
import type { Terminal } from './terminal.ts'

export interface CommandConfig {
  readonly security: ClientSecurity
  readonly schemaRegistryOptions: () => ConfigLayer
  /** Null if the file has none. They are parsed on demand, because `--bootstrap-server` overrides even an invalid value. */
  bootstrapServers(): readonly Endpoint[] | null
}

/** Reads the file of `--command-config`: the properties of a Java or librdkafka client. */
export function readCommandConfig(path: string, env: Terminal['env'], warn: (message: string) => void): CommandConfig {
  const { security, bootstrap, schemaRegistryOptions } = readClientProperties(path, env, { warn, errorOf: usageError })
  return { security, bootstrapServers: bootstrap, schemaRegistryOptions }
}
