import { type ConfigKey, directoryKeys, isSensitive } from './config-key.ts'
import { brokerKey } from './layers.ts'
import type { ConfigProblem, PropertyEntry } from './primitives.ts'
import type { ParsedServerConfig } from './server-config.ts'
import { asIntended, describeCharacter, firstStrayCharacter } from './stray-characters.ts'

/** Text that is valid in a properties file, but probably does not mean what its author intended. */
interface Mistake {
  readonly entry: PropertyEntry
  /** Used only to find out which errors the mistake causes. A node never runs with it. */
  readonly intended: PropertyEntry
  readonly message: string
}

interface Finding {
  readonly intended: string
  readonly cause: string
}

type Parse = (entries: readonly PropertyEntry[]) => ParsedServerConfig

/**
 * Parses the entries literally, as Kafka does, and names the typing mistakes in them. A mistake that makes the configuration invalid
 * replaces the errors that follow from it. Any other mistake is a warning: correcting it could move the node to another data directory.
 */
export function parseAndExplain(entries: readonly PropertyEntry[], parse: Parse): ParsedServerConfig {
  const effective = new Map(entries.map((it) => [it.name, it]))
  const mistakes = [...effective.values()].flatMap((it) => nameMistake(it) ?? valueMistake(it) ?? [])
  const literal = parse(entries)
  if ('config' in literal) return { config: literal.config, warnings: withWarnings(literal.warnings, mistakes) }
  const parseCorrected = (corrected: readonly Mistake[]): ParsedServerConfig =>
    parse(entries.map((entry) => corrected.find((it) => it.entry === entry)?.intended ?? entry))
  const intended = parseCorrected(mistakes)
  const remaining = problemsOf(intended)
  const isNew = (problem: ConfigProblem): boolean => !remaining.some((it) => it.name === problem.name && it.message === problem.message)
  const causes = mistakes.filter((mistake) => problemsOf(parseCorrected(mistakes.filter((it) => it !== mistake))).some(isNew))
  const problems = [...remaining, ...causes.map(toProblem)].sort((a, b) => a.line - b.line)
  const harmless = mistakes.filter((it) => !causes.includes(it))
  return { problems: problems.length > 0 ? problems : literal.problems, warnings: withWarnings(intended.warnings, harmless) }
}

export function valueMistakes(entries: readonly PropertyEntry[]): ConfigProblem[] {
  return entries.flatMap((it) => valueMistake(it) ?? []).map(toProblem)
}

function problemsOf(parsed: ParsedServerConfig): readonly ConfigProblem[] {
  return 'problems' in parsed ? parsed.problems : []
}

function toProblem({ entry, message }: Mistake): ConfigProblem {
  return { line: entry.line, name: entry.name, message }
}

/** The explanation of a mistyped name replaces the warning about an unknown key. A value without effect needs no explanation. */
function withWarnings(warnings: readonly ConfigProblem[], mistakes: readonly Mistake[]): readonly ConfigProblem[] {
  const mistypedNames = new Set(mistakes.filter((it) => it.entry.name !== it.intended.name).map((it) => it.entry.name))
  const relevant = mistakes.filter((it) => brokerKey(it.entry.name)?.acted !== false)
  return [...warnings.filter((it) => !mistypedNames.has(it.name)), ...relevant.map(toProblem)]
}

function nameMistake(entry: PropertyEntry): Mistake | undefined {
  const character = /[^ -~]/u.exec(entry.name)?.[0]
  if (character === undefined) return undefined
  // A non-ASCII space or separator makes the parser split the line in the wrong place.
  const [name = '', ...rest] = asIntended(entry.name)
    .trim()
    .split(/\s*[=:]\s*/)
  const value = [rest.join(':'), asIntended(entry.value)].join(' ').replace(/^\s*=/, '').trim()
  const message = `is not recognized, because its name contains ${describeCharacter(character)}; retype the line in ASCII`
  return { entry, intended: { ...entry, name, value }, message }
}

function valueMistake(entry: PropertyEntry): Mistake | undefined {
  const key = brokerKey(entry.name)
  if (key === undefined) return undefined
  // JAAS has quotes and comments of its own, and its parser explains the mistakes.
  if (key.name === 'sasl.jaas.config' && !/^["']/.test(entry.value)) return undefined
  let value = entry.value
  const causes: string[] = []
  for (const find of [inlineComment, quotes, strayCharacter, separators, unexpandedPath]) {
    const finding = find(value, key)
    if (finding === undefined) continue
    value = finding.intended
    causes.push(finding.cause)
  }
  if (causes.length === 0) return undefined
  const subject = isSensitive(key) ? 'has a value that' : `is '${entry.value}', which`
  return { entry, intended: { ...entry, value }, message: `${subject} ${causes.join('. It also ')}` }
}

function inlineComment(value: string, key: ConfigKey): Finding | undefined {
  const start = value.search(isSensitive(key) ? /\s#/ : /#|\s(?:\/\/|\/\*|[!;]\s|--\s)/)
  if (start < 0) return undefined
  return { intended: value.slice(0, start).trim(), cause: 'includes the text of an inline comment; put the comment on a line of its own' }
}

const quoteAtEdge = /(?<=^|,)\s*["'`‘’“”„«»]|["'`‘’“”«»]\s*(?=[,;]|$)/gu

function quotes(value: string): Finding | undefined {
  const intended = value.replace(quoteAtEdge, '')
  if (value.length - intended.length < 2) return undefined
  return { intended, cause: 'includes the quotes, because a properties file has no quoting; remove them' }
}

function strayCharacter(value: string, key: ConfigKey): Finding | undefined {
  const character = isSensitive(key) ? undefined : firstStrayCharacter(value)
  if (character === undefined) return undefined
  return { intended: asIntended(value).trim(), cause: `contains ${describeCharacter(character)}; retype the value` }
}

function separators(value: string, key: ConfigKey): Finding | undefined {
  if (isSensitive(key)) return undefined
  if (value.endsWith(';')) return { intended: value.slice(0, -1).trim(), cause: 'ends with a semicolon; remove it' }
  if (key.type !== 'list' || value === '') return undefined
  const items = value.split(',').map((it) => it.trim())
  if (items.includes('')) {
    return { intended: items.filter((it) => it !== '').join(','), cause: 'has an empty entry; remove the extra comma' }
  }
  // A directory name can contain spaces, so only a space before an absolute path counts.
  const intended = items.join(',').replace(isPathKey(key.name) ? /\s*;\s*|\s+(?=\/)/g : /\s*;\s*|\s+/g, ',')
  if (intended === items.join(',')) return undefined
  return { intended, cause: 'has a space or a semicolon inside one entry; separate entries with commas' }
}

function unexpandedPath(value: string, key: ConfigKey): Finding | undefined {
  if (!isPathKey(key.name)) return undefined
  if (/(?:^|,)\s*~/.test(value)) {
    return { intended: value, cause: "names a directory called '~': a tilde is not expanded to the home directory; use an absolute path" }
  }
  const variable = /\$\{[^}:]*\}|\$[A-Za-z_]\w*|%[A-Za-z_]\w+%/.exec(value)?.[0]
  if (variable === undefined) return undefined
  return { intended: value, cause: `contains ${variable} literally: shell variables are not expanded; use an absolute path` }
}

function isPathKey(name: string): boolean {
  return directoryKeys.has(name) || name === 'cordoned.log.dirs' || name.endsWith('.location')
}
