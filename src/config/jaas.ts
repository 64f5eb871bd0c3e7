/**
 * The JAAS syntax, as Kafka's JaasConfig reads it from `sasl.jaas.config` and the JDK's ConfigFile from a file:
 *
 *   file    = { name "{" { entry } "}" ";" }
 *   entry   = loginModule ( "required" | "requisite" | "sufficient" | "optional" ) { name "=" value } ";"
 *
 * Any token may be part of a password, so errors give positions and never quote the text.
 */
import { describeCharacter, firstStrayCharacter } from './stray-characters.ts'

export interface JaasEntry {
  readonly loginModule: string
  readonly options: ReadonlyMap<string, string>
  /** 1-based, within the parsed text. */
  readonly line: number
}

/** The entries of a JAAS file, by section name. */
export type JaasSections = ReadonlyMap<string, readonly JaasEntry[]>

export interface Position {
  readonly line: number
  readonly column: number
}

/** The message states the mistake and the remedy, without the position. */
export class JaasError extends Error {
  override readonly name = 'JaasError'
  readonly position: Position
  constructor({ line, column }: Position, message: string) {
    super(message)
    this.position = { line, column }
  }
}

/** Parses the value of `sasl.jaas.config`. @throws JaasError */
export function parseJaasEntries(text: string): readonly JaasEntry[] {
  const tokens = new Tokens(text)
  const entries: JaasEntry[] = []
  while (tokens.current.kind !== 'end') entries.push(readEntry(tokens, (value) => value.text))
  return entries
}

/** As in Java, `${name}` in a value stands for a system property. @throws JaasError */
export function parseJaasFile(text: string, systemProperties: ReadonlyMap<string, string> = new Map()): JaasSections {
  const tokens = new Tokens(text)
  const sections = new Map<string, readonly JaasEntry[]>()
  while (tokens.current.kind !== 'end') {
    const name = tokens.expect('text', 'expected the name of a section, such as KafkaServer')
    if (sections.has(name.text)) throw new JaasError(name, 'an earlier section has the same name; merge the two sections')
    tokens.expect('{', 'expected { after the name of the section; a file has the form KafkaServer { LoginModule required name="value"; };')
    const entries: JaasEntry[] = []
    while (!tokens.accept('}')) {
      if (tokens.isAtEnd()) throw new JaasError(name, 'this section is not closed; add }; after its last entry')
      entries.push(readEntry(tokens, (value) => expand(value, systemProperties)))
    }
    if (!tokens.accept(';')) throw new JaasError(tokens.previousEnd, 'a semicolon is missing; end the section with };')
    sections.set(name.text, entries)
  }
  return sections
}

const controlFlags: ReadonlySet<string> = new Set(['required', 'requisite', 'sufficient', 'optional'])

function readEntry(tokens: Tokens, valueOf: (value: Token) => string): JaasEntry {
  const module = tokens.expect('text', 'expected the class name of a login module; remove any extra semicolon or bracket')
  const flag = tokens.current
  if (flag.kind === '=') throw new JaasError(module, 'an option follows the end of an entry; put a semicolon only after the last option')
  if (flag.kind === '{') throw new JaasError(module, 'a section cannot start here; only a JAAS file has sections, and each ends with };')
  if (!tokens.accept('text') || !controlFlags.has(flag.text.toLowerCase()))
    throw new JaasError(flag, 'expected a control flag; write required after the login module')
  const options = new Map<string, string>()
  while (!tokens.accept(';')) {
    if (tokens.isAtEnd() || tokens.current.kind === '}')
      throw new JaasError(tokens.previousEnd, 'a semicolon is missing; add one after the last option')
    const name = tokens.expect('text', 'expected an option as name="value"; put a value with special characters in double quotes')
    if (!tokens.accept('='))
      throw new JaasError(name, 'expected an option as name="value"; check the quotes, and end the previous entry with a semicolon')
    options.set(name.text, valueOf(tokens.expect('text', 'expected a value after =; put it in double quotes')))
  }
  return { loginModule: module.text, options, line: module.line }
}

function expand(value: Token, systemProperties: ReadonlyMap<string, string>): string {
  return value.text.replace(/\$\{\{.*?(?:\}\}|$)|\$\{([^}]*)\}/g, (whole, name: string | undefined) => {
    const expanded = name === undefined ? whole : name === '/' ? '/' : systemProperties.get(name)
    if (expanded !== undefined) return expanded
    throw new JaasError(value, 'the value refers to a system property that is not set; define it with -Dname=value in KAFKA_OPTS')
  })
}

interface Token extends Position {
  /** A word and a quoted string are interchangeable, so both are `text`. */
  readonly kind: 'text' | '{' | '}' | '=' | ';' | 'end'
  readonly text: string
}

const spaceOrComment = /[\0- ]+|\/\/[^\r\n]*|\/\*[^]*?\*\//y
const word = /[\w.$*\u00a0-\uffff-]+/y
const quoted = /"((?:[^"\\\r\n]|\\[^\r\n])*)"|'((?:[^'\\\r\n]|\\[^\r\n])*)'/y
const lineBreak = /\r\n?|\n/g
const escapes: ReadonlyMap<string, string> = new Map(Object.entries({ a: '\x07', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' }))

/** The tokens of java.io.StreamTokenizer. Text that Java would silently cut off or take literally against its author's intent is an error. */
class Tokens {
  current: Token
  /** The position after the last accepted token. */
  previousEnd: Position = { line: 1, column: 1 }
  private readonly text: string
  private at = 0
  private line = 1
  private lineStart = 0

  constructor(text: string) {
    this.text = text
    this.current = this.read()
  }

  isAtEnd(): boolean {
    return this.current.kind === 'end'
  }

  accept(kind: Token['kind']): boolean {
    if (this.current.kind !== kind) return false
    this.previousEnd = this.position()
    this.current = this.read()
    return true
  }

  expect(kind: Token['kind'], problem: string): Token {
    const token = this.current
    if (!this.accept(kind)) throw new JaasError(token, problem)
    return token
  }

  private position(): Position {
    return { line: this.line, column: this.at - this.lineStart + 1 }
  }

  private match(pattern: RegExp): RegExpExecArray | null {
    pattern.lastIndex = this.at
    const match = pattern.exec(this.text)
    if (match === null) return null
    for (const it of match[0].matchAll(lineBreak)) {
      this.line += 1
      this.lineStart = this.at + it.index + it[0].length
    }
    this.at += match[0].length
    return match
  }

  private read(): Token {
    while (this.match(spaceOrComment) !== null);
    const position = this.position()
    const first = this.text.charAt(this.at)
    if (first === '') return { ...position, kind: 'end', text: '' }
    if (first === '{' || first === '}' || first === '=' || first === ';') {
      this.at += 1
      return { ...position, kind: first, text: first }
    }
    const string = this.match(quoted)
    if (string !== null) return { ...position, kind: 'text', text: unescape(string[1] ?? string[2] ?? '') }
    const text = this.match(word)?.[0]
    if (text === undefined) throw new JaasError(position, this.unexpected(first))
    const stray = /[\p{Pi}\p{Pf}„]/u.exec(text)?.[0] ?? firstStrayCharacter(text)
    if (stray !== undefined)
      throw new JaasError(position, `found ${describeCharacter(stray)} outside quotes; retype it in ASCII, with straight quotes`)
    return { ...position, kind: 'text', text }
  }

  private unexpected(character: string): string {
    if (character === '"' || character === "'")
      return 'this quote is not closed on its line; close it, and write \\" for a quote in a value'
    if (this.text.startsWith('/*', this.at)) return 'this comment is not closed; end it with */'
    if (character === '#') return 'JAAS comments start with //; put a value with special characters in double quotes'
    if (character === '\\')
      return 'found a backslash outside quotes; remove it, or make it the last character of a line in a properties file'
    return 'found a special character outside quotes; separate options with spaces, and put names and values in double quotes'
  }
}

function unescape(text: string): string {
  return text.replace(/\\([0-3][0-7]{2}|[0-7]{1,2}|.)/gs, (_, escape: string) =>
    /^[0-7]/.test(escape) ? String.fromCharCode(parseInt(escape, 8)) : (escapes.get(escape) ?? escape),
  )
}
