import { writeFileSync } from 'node:fs'
import { escapeKey, escapeValue } from 'properties-file/escape'
import { type Environment, impliedListeners, propertiesOfEnvironment } from '../../config/environment.ts'

/** Writes the KAFKA_* variables as a properties file, for `kafka-storage format`. Only the owner can read it, because it may hold passwords. */
export function writeProperties(path: string, environment: Environment): void {
  const variables = propertiesOfEnvironment(environment)
  const implied = variables.some((it) => it.name === 'listeners') ? [] : impliedListeners(variables)
  const lines = [...variables, ...implied].map(({ name, value }) => `${escapeKey(name, true)}=${escapeValue(value, true)}\n`)
  writeFileSync(path, lines.join(''), { mode: 0o600 })
}
