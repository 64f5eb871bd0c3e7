import { readFileSync } from 'node:fs'
import type { Environment } from '../config/environment.ts'
import { JaasError, parseJaasFile } from '../config/jaas.ts'
import { jaasFileProperty, type JaasFileSource, noJaasFile } from '../config/jaas-lookup.ts'
import { StartProblem } from './exit-codes.ts'
import { decodeText } from './user-files.ts'

/** The variables through which Kafka's start script and the JVM take system properties, lowest precedence first. */
const optionVariables = ['JAVA_TOOL_OPTIONS', 'JDK_JAVA_OPTIONS', 'KAFKA_OPTS']

/** The JAAS file that `-Djava.security.auth.login.config=<path>` names in the environment. */
export function jaasFileOf(environment: Environment): JaasFileSource {
  const properties = systemProperties(environment)
  return Object.assign(fileReader(properties), { systemProperties: properties })
}

function fileReader(properties: ReadonlyMap<string, string>): JaasFileSource {
  // In Java, a second = means "only this file", and the value may be a URL, such as file:///C:/jaas.conf.
  const path = properties.get(jaasFileProperty)?.replace(/^=?(?:file:(?:\/+(?=[A-Za-z]:)|\/\/(?=\/))?)?/, '') ?? ''
  if (path === '') return () => noJaasFile()
  return () => {
    try {
      return { path, sections: parseJaasFile(decodeText(`the JAAS file ${path}`, readFileSync(path)), properties) }
    } catch (error) {
      if (error instanceof JaasError) {
        return { problem: `the JAAS file is invalid at ${path}:${error.position.line}:${error.position.column}: ${error.message}` }
      }
      if (error instanceof StartProblem) return { problem: error.message.replace(/\.$/, '') }
      if (!(error instanceof Error && 'syscall' in error && 'code' in error)) throw error
      return {
        problem: `the JAAS file ${path} cannot be read (${String(error.code)}); check -D${jaasFileProperty} and the file's permissions`,
      }
    }
  }
}

/** Quotes are removed, because Compose files and unit files often keep them in the value. */
function systemProperties(environment: Environment): ReadonlyMap<string, string> {
  const properties = new Map<string, string>()
  for (const variable of optionVariables) {
    const text = (environment[variable] ?? '').trim().replace(/^"([^"]* -[^"]*)"$|^'([^']* -[^']*)'$/, '$1$2')
    for (const word of text.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? []) {
      const [, name, value = ''] = /^-D([^=]+)(?:=(.*))?$/.exec(word.replace(/"([^"]*)"|'([^']*)'/g, '$1$2')) ?? []
      if (name !== undefined) properties.set(name, value)
    }
  }
  return properties
}
