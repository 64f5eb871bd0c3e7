import { type ClientSecurity, parseClientProperties } from '../../config/client-security.ts'
import { jaasFileOf } from '../../node/jaas-file.ts'
import { readPropertiesFile } from '../../node/properties-file.ts'
import { usageError } from './context.ts'
import type { Terminal } from './terminal.ts'

/** Reads the file of `--command-config`. */
export function readCommandConfig(path: string, env: Terminal['env']): ClientSecurity {
  const file = readPropertiesFile(path)
  const parsed = file.problems.length > 0 ? file : parseClientProperties(file.entries, jaasFileOf(env).systemProperties)
  if ('security' in parsed) return parsed.security
  throw usageError(parsed.problems.map(({ line, name, message }) => `${path}${line > 0 ? `:${line}` : ''}: ${name} ${message}.`).join(' '))
}
