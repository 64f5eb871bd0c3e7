// The lexical level of the .proto language: tokens, numbers and string literals.
import { SchemaError } from '../codec.ts'

const token = /(\s+|\/\/[^\n]*|\/\*.*?(?:\*\/|$))|"(?:[^"\\\n]|\\.)*"?|'(?:[^'\\\n]|\\.)*'?|[\d.]*\d\.?e[+-]\d+|[\w.]+|./gis
const escape = /(\\(?:[0-7]{1,3}|[xX][\da-fA-F]{1,2}|u[\da-fA-F]{4}|U[\da-fA-F]{8}|.))/
const controls: Record<string, string> = { a: '\x07', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' }
const escapes: Record<string, string> = { '\n': '\\n', '\r': '\\r', '\t': '\\t', '"': '\\"', "'": "\\'", '\\': '\\\\' }

export const identifier = /^[A-Za-z_]\w*$/

export class ProtoTokens {
  private readonly tokens: string[] = []
  private readonly offsets: number[] = []
  private readonly text: string
  private at = 0

  constructor(text: string) {
    this.text = text
    for (const match of text.matchAll(token)) {
      const isOpenComment = match[0].startsWith('/*') && !match[0].endsWith('*/')
      if (match[1] !== undefined && !isOpenComment) continue
      this.tokens.push(isOpenComment ? '/*' : match[0])
      this.offsets.push(match.index)
    }
  }

  /** Empty at the end of the text. */
  peek(ahead = 0): string {
    return this.tokens[this.at + ahead] ?? ''
  }

  accept(word: string): boolean {
    if (this.peek() !== word) return false
    this.at += 1
    return true
  }

  expect(word: string): void {
    if (!this.accept(word)) throw this.unexpected(`"${word}"`)
  }

  take(pattern: RegExp, expected: string): string {
    const word = this.peek()
    if (!pattern.test(word)) throw this.unexpected(expected)
    this.at += 1
    return word
  }

  name(): string {
    return this.take(identifier, 'a name')
  }

  /** Formatters break long names at a dot. */
  dottedName(): string {
    let name = ''
    do name += this.take(/^[A-Za-z_.]/, 'a name')
    while (this.peek(-1).endsWith('.') || this.peek().startsWith('.'))
    return name
  }

  integer(): bigint {
    const sign = this.accept('-') ? -1n : 1n
    return sign * BigInt(this.take(/^(0x[\da-f]{1,16}|0[0-7]{0,22}|[1-9]\d{0,19})$/i, 'an integer').replace(/^0(?=\d)/, '0o'))
  }

  int32(): number {
    const value = Number(this.integer())
    if ((value | 0) !== value) throw this.error(`${value} does not fit in 32 bits`)
    return value
  }

  isAtString(): boolean {
    return /^["']/.test(this.peek())
  }

  /** Adjacent literals form one string. */
  bytes(): Buffer {
    const literals: string[] = []
    do literals.push(this.take(/^(["']).*\1$/s, 'a string').slice(1, -1))
    while (this.isAtString())
    return Buffer.concat(literals.map(unescaped))
  }

  /** Unlike protoc, some parsers allow a word without quotes. */
  bytesOrWord(): Buffer {
    return this.isAtString() ? this.bytes() : Buffer.from(this.take(/^\w/, 'a string'))
  }

  /** One value, or the values of a repeated option as a list in brackets, which is an extension of the language. */
  constants(): string[] {
    if (!this.accept('[')) return [this.constant()]
    const values: string[] = []
    while (!this.accept(']')) {
      values.push(this.constant())
      if (this.peek() !== ']') this.expect(',')
    }
    return values
  }

  /** The value of an option, in Protobuf's text format. */
  constant(): string {
    const start = this.at
    if (this.isAtString()) this.bytes()
    else if (this.accept('{')) {
      for (let depth = 1; depth > 0;) {
        const word = this.take(/./, '"}"')
        depth += Number(word === '{') - Number(word === '}')
      }
    } else {
      const sign = !this.accept('+') && this.accept('-') ? '-' : ''
      return sign + this.take(/^[\w.]/, 'a value')
    }
    return this.tokens.slice(start, this.at).reduce((text, it, at, all) => text + (/^[:,]/.test(it) || all[at - 1] === '-' ? '' : ' ') + it)
  }

  unexpected(expected: string): SchemaError {
    return this.error(`expected ${expected}, got ${this.peek() === '' ? 'the end of the text' : this.peek()}`)
  }

  error(reason: string): SchemaError {
    return new SchemaError(`${reason} (line ${this.text.slice(0, this.offsets[this.at]).split('\n').length})`)
  }
}

export function unescaped(literal: string): Buffer {
  const pieces = literal.split(escape).map((piece, index) => {
    if (index % 2 === 0) return Buffer.from(piece)
    if (/^\\[0-7]/.test(piece)) return Buffer.of(parseInt(piece.slice(1), 8))
    if (piece.length === 2) return Buffer.from(controls[piece.slice(1)] ?? piece.slice(1))
    const code = parseInt(piece.slice(2), 16)
    return /^\\x/i.test(piece) ? Buffer.of(code) : Buffer.from(String.fromCodePoint(code))
  })
  return Buffer.concat(pieces)
}

/** Bytes are escaped as protoc does in the defaults of a descriptor. Text keeps its characters beyond ASCII. */
export function escaped(value: Buffer | string): string {
  const replace = (it: string): string => escapes[it] ?? `\\${it.charCodeAt(0).toString(8).padStart(3, '0')}`
  if (typeof value === 'string') return value.replace(/["\\]|[^ -~\x80-\uffff]/g, replace)
  return value.toString('latin1').replace(/["'\\]|[^ -~]/g, replace)
}
