import { readFileSync, realpathSync, statSync } from 'node:fs'
import { basename, isAbsolute, join, resolve, sep } from 'node:path'
import type { Environment } from '../config/environment.ts'
import type { ConfigProvider, Lookup, ProviderContext } from '../config/references.ts'
import { StartProblem } from './exit-codes.ts'
import { metaPropertiesName } from './meta-properties-name.ts'
import { readProperties } from './properties-file.ts'
import { isReachable } from './system/files.ts'
import { decodeText } from './user-files.ts'

type Parameters = ReadonlyMap<string, string>

const kafkaPackage = 'org.apache.kafka.common.config.provider'

/** Kafka's three built-in config providers, over this machine's files and the given environment. */
export function systemProviders(environment: Environment): ProviderContext {
  return {
    isFormatted: (directory) => isReachable(join(directory, metaPropertiesName)),
    create(className, parameters) {
      switch (className) {
        case `${kafkaPackage}.EnvVarConfigProvider`:
          return variableProvider(environment, parameters)
        case `${kafkaPackage}.FileConfigProvider`:
          return fileProvider(parameters)
        case `${kafkaPackage}.DirectoryConfigProvider`:
          return directoryProvider(parameters)
        default:
          return failing(
            `${className} cannot be loaded; use EnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider of ${kafkaPackage}`,
          )
      }
    },
  }
}

function failing(problem: string): ConfigProvider {
  return () => ({ problem })
}

/** `${env:NAME}`. `allowlist.pattern` must match the whole name. */
function variableProvider(environment: Environment, parameters: Parameters): ConfigProvider {
  const allowed = wholeMatch(parameters.get('allowlist.pattern') ?? '.*')
  if (allowed === null) return failing("the provider's allowlist.pattern is not a valid regular expression")
  return (path, name) => {
    if (path !== '') return { problem: 'this provider takes only the name of a variable, without a path or a default' }
    if (!allowed.test(name)) return { problem: `${name} does not match the provider's allowlist.pattern` }
    const value = Object.hasOwn(environment, name) ? environment[name] : undefined
    return value === undefined ? { problem: `the environment variable ${name} is not set` } : { value }
  }
}

/** Null if the pattern is invalid. Java's leading `(?i)` becomes a flag. */
function wholeMatch(pattern: string): RegExp | null {
  const source = pattern.replace(/^\(\?i\)/, '')
  try {
    return new RegExp(`^(?:${new RegExp(source).source})$`, source === pattern ? '' : 'i')
  } catch {
    return null
  }
}

/** `${file:PATH:KEY}`: a key of a properties file. */
function fileProvider(parameters: Parameters): ConfigProvider {
  return (path, key) => {
    if (path === '') return { problem: 'this provider takes a path and a key, as in ${file:/etc/secrets.properties:password}' }
    const text = readAllowed(path, parameters)
    if ('problem' in text) return text
    const value = readProperties(text.value).findLast((it) => it.name === key)?.value
    return value === undefined ? { problem: `${path} does not set ${key}` } : { value }
  }
}

/** `${dir:PATH:NAME}`: the content of a file directly in a directory, without its final line break. */
function directoryProvider(parameters: Parameters): ConfigProvider {
  return (path, name) => {
    if (path === '' || basename(name) !== name)
      return { problem: 'this provider takes a directory and a file name, as in ${dir:/run/secrets:password}' }
    return readAllowed(join(path, name), parameters)
  }
}

/** Symbolic links are followed before the comparison with `allowed.paths`, so that none leads out of them. */
function readAllowed(path: string, parameters: Parameters): Lookup {
  const allowed = (parameters.get('allowed.paths') ?? '').split(',').flatMap((it) => (it.trim() === '' ? [] : [it.trim()]))
  const invalid = allowed.find((it) => !isAbsolute(it) || !isReachable(it))
  if (invalid !== undefined) return { problem: `${invalid} in the provider's allowed.paths must be an absolute path that exists` }
  try {
    const real = realpathSync(resolve(path))
    const contains = (root: string): boolean => real === root || real.startsWith(root.endsWith(sep) ? root : root + sep)
    if (allowed.length > 0 && !allowed.some((it) => contains(realpathSync(it))))
      return { problem: `${path} is outside the provider's allowed.paths` }
    return statSync(real).isFile()
      ? { value: decodeText(path, readFileSync(real)).replace(/\n$/, '') }
      : { problem: `${path} is not a regular file` }
  } catch (error) {
    if (error instanceof StartProblem) return { problem: error.message.replace(/\.$/, '') }
    return { problem: `${path} cannot be read (${error instanceof Error && 'code' in error ? String(error.code) : String(error)})` }
  }
}
