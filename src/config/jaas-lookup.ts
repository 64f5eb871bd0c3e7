import { type JaasEntry, JaasError, type JaasSections, parseJaasEntries } from './jaas.ts'
import { listenerPrefix } from './listener-values.ts'
import type { Outcome } from './listeners.ts'
import type { ConfigLayer, ReportProblem } from './primitives.ts'

/** Reads the static JAAS file. It is called only if a listener or client needs the file. A problem is a clause that follows "and". */
export interface JaasFileSource {
  (): { readonly path: string; readonly sections: JaasSections } | { readonly problem: string }
  /** The `-D` options of KAFKA_OPTS, which also name the file. */
  readonly systemProperties?: ReadonlyMap<string, string>
}

/** The Java system property that names the file. */
export const jaasFileProperty = 'java.security.auth.login.config'

export const noJaasFile: JaasFileSource = () => ({ problem: `KAFKA_OPTS names no JAAS file with -D${jaasFileProperty}=<path>` })

export const loginModules = {
  plain: 'org.apache.kafka.common.security.plain.PlainLoginModule',
  scram: 'org.apache.kafka.common.security.scram.ScramLoginModule',
  oauthBearer: 'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule',
} as const

export interface FoundJaas {
  readonly entries: readonly JaasEntry[]
  /** The `sasl.jaas.config` key of the listener and mechanism, whether or not it is set. */
  readonly key: string
  /** Starts a message about `key` whose subject is the entries: empty, or a reference to the file. */
  readonly where: string
}

/** Finds the JAAS entries of a listener and mechanism: in `sasl.jaas.config` with both prefixes, or else in the file. */
export class JaasLookup {
  /** Null until the file has been needed. */
  file: ReturnType<JaasFileSource> | null = null
  private readonly layer: ConfigLayer
  private readonly source: JaasFileSource | null
  private readonly report: ReportProblem

  constructor(layer: ConfigLayer, source: JaasFileSource | null, report: ReportProblem) {
    this.layer = layer
    this.source = source
    this.report = report
  }

  /** Returns null after reporting a problem, or if the entries are in the file and there is no source for it. */
  find(listener: string, mechanism: string): FoundJaas | null {
    return this.findUnder(`${listenerPrefix(listener, mechanism)}sasl.jaas.config`, [
      `${listener.toLowerCase()}.KafkaServer`,
      'KafkaServer',
    ])
  }

  /** Like `find`, for the properties of a client. */
  findForClient(): FoundJaas | null {
    return this.findUnder('sasl.jaas.config', ['KafkaClient'])
  }

  private findUnder(key: string, sectionNames: readonly string[]): FoundJaas | null {
    const text = this.layer.get(key)
    if (text === undefined) return this.findInFile(key, sectionNames)
    const parsed = parseJaasSetting(text)
    return 'problem' in parsed ? this.fail(key, parsed.problem) : { entries: [parsed.value], key, where: '' }
  }

  private findInFile(key: string, names: readonly string[]): FoundJaas | null {
    if (this.source === null) return null
    const file = (this.file ??= this.source())
    if ('problem' in file) return this.fail(key, `is not set, and ${file.problem}${this.misspelling(key)}`)
    const name = names.find((it) => (file.sections.get(it)?.length ?? 0) > 0)
    const section = name === undefined ? undefined : file.sections.get(name)
    if (section === undefined) {
      const remedy = `add one of the ${names.length === 1 ? 'two' : 'three'} (section names are case-sensitive)`
      return this.fail(
        key,
        `is not set, and ${file.path} has no entry in a section ${names.join(' or ')}; ${remedy}${this.misspelling(key)}`,
      )
    }
    // Only GSSAPI would use a Kerberos entry, and that mechanism is refused by its name.
    const entries = section.every(isKerberos) ? section : section.filter((it) => !isKerberos(it))
    for (const entry of entries) {
      const problem = loginModuleProblem(entry)
      if (problem !== null) return this.fail(key, `is not set, and ${file.path}:${entry.line} ${problem}`)
    }
    return { entries, key, where: `is not set, and section ${name} of ${file.path} ` }
  }

  /** An environment variable easily turns the `_` of a listener or the `-` of a mechanism into a dot. */
  private misspelling(key: string): string {
    const letters = (name: string): string => name.toLowerCase().replace(/[._-]/g, '')
    const close = [...this.layer.keys()].find((name) => letters(name) === letters(key))
    if (close === undefined) return ''
    return `. Rename ${close}: the key is in lower case, and a variable has __ for an underscore and ___ for a hyphen`
  }

  private fail(key: string, message: string): null {
    this.report(key, message)
    return null
  }
}

/** Parses and checks a value of `sasl.jaas.config`. A problem continues a sentence that starts with the key. */
export function parseJaasSetting(text: string): Outcome<JaasEntry> {
  try {
    const [entry, ...others] = parseJaasEntries(text)
    if (entry === undefined || others.length > 0)
      return { problem: `must contain exactly one login module, as in ${loginModules.scram} required;` }
    const problem = loginModuleProblem(entry)
    return problem === null ? { value: entry } : { problem }
  } catch (error) {
    if (!(error instanceof JaasError)) throw error
    const { line, column } = error.position
    return { problem: `is invalid at ${line > 1 ? `line ${line}, ` : ''}character ${column} of its value: ${error.message}` }
  }
}

function isKerberos({ loginModule }: Pick<JaasEntry, 'loginModule'>): boolean {
  return loginModule.endsWith('.Krb5LoginModule')
}

function loginModuleProblem({ loginModule }: JaasEntry): string | null {
  const supported: readonly string[] = Object.values(loginModules)
  if (supported.includes(loginModule)) return null
  if (isKerberos({ loginModule })) return 'uses Krb5LoginModule, but Kerberos is not supported; remove that entry'
  // In a mistyped entry, a password can stand in the place of the class.
  const shown = /^[\w.$]*LoginModule$/.test(loginModule) ? `the login module ${loginModule}` : 'an unknown login module'
  return `uses ${shown}, but Java classes cannot be loaded; use one of ${supported.join(', ')}`
}
