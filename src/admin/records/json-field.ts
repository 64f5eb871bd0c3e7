// Compares one field of a JSON document without parsing it. JSON.parse rounds 64-bit numbers, and cannot pause in a large document.
import { AdminError } from '../../network/client/admin-error.ts'
import type { Pause } from '../../protocol/compression/work-budget.ts'

const anyIndex = -1
/** The name of a member, or the index of an item. */
type PathStep = string | number

export interface FieldCondition {
  readonly path: readonly PathStep[]
  /** The string to find. */
  readonly text: string
  /** The number, boolean or null to find, in canonical form. Null if only a string matches. */
  readonly literal: string | null
}

const pathStep = /\.([^.[\]"=]+)|\.?\[(\d{1,9}|\*|"(?:[^"\\]|\\.)*")\]/gy
const jsonNumber = /^(-?)(0|[1-9]\d*)(?:\.(\d+))?(?:[eE]([+-]?\d{1,9}))?$/
const pauseBytes = 16_384
/** A longer name or value never matches. The longest condition fits even if every character is escaped. */
const tokenBytesMax = 8_192

/** Parses `PATH=VALUE`, such as `items[*].id=42`. The value 42 matches a number or a string, and "42" only a string. */
export function parseFieldCondition(condition: string): FieldCondition {
  const source = condition.trim().replace(/^\$(?=[.[])/, '')
  const rooted = source.startsWith('.') ? source : `.${source}`
  const steps = [...rooted.matchAll(pathStep)]
  const path = steps.map(([, name, bracketed = '']) => name?.trim() ?? bracketedStep(bracketed))
  const pathChars = steps.reduce((sum, [it]) => sum + it.length, 0)
  const value = /^\s*={1,3}\s*(.+)$/s.exec(rooted.slice(pathChars))?.[1]
  const isOtherOperator = /[!<>~]/.test(rooted.charAt(pathChars - 1))
  if (value === undefined || isOtherOperator || !path.every((it) => it !== null)) {
    const examples = 'customer.id=42, items[*].sku=A7 or ["a.b"]=""'
    throw new AdminError('INVALID_ARGUMENT', `The JSON field filter is not valid. Write PATH=VALUE, such as ${examples}.`)
  }
  const quoted = stringOf(value)
  return { path, text: quoted ?? value, literal: quoted === null ? canonicalLiteral(value) : null }
}

function bracketedStep(text: string): PathStep | null {
  if (text === '*') return anyIndex
  return text.startsWith('"') ? stringOf(text) : Number(text)
}

/** Null unless the token is a JSON string. */
function stringOf(token: string): string | null {
  if (token.length < 2 || !token.startsWith('"') || !token.endsWith('"')) return null
  if (!token.includes('\\')) return token.slice(1, -1)
  try {
    return String(JSON.parse(token))
  } catch {
    return null
  }
}

/** Equal numbers, such as 1.50 and 15e-1, get the same text. Any other token stays as it is. */
function canonicalLiteral(token: string): string {
  const [, sign, whole, fraction = '', exponent = '0'] = jsonNumber.exec(token) ?? []
  if (whole === undefined) return token
  const digits = (whole + fraction).replace(/^0+/, '')
  let end = digits.length
  while (digits[end - 1] === '0') end -= 1
  return end === 0 ? '0' : `${sign}${digits.slice(0, end)}e${Number(exponent) - fraction.length + digits.length - end}`
}

/** Whether the bytes are an object or array that satisfies the condition. The syntax of the other fields is not checked. */
export function* hasField(json: Buffer, condition: FieldCondition): Generator<Pause, boolean, undefined> {
  const search = new FieldSearch(json, condition)
  for (let end = pauseBytes; ; end += pauseBytes) {
    search.advanceTo(Math.min(end, json.length))
    if (search.result !== null || end >= json.length) return search.result === true
    yield
  }
}

const byteOf = (char: string): number => char.charCodeAt(0)
const [quote, backslash, comma, openBrace, closeBrace, openBracket, closeBracket] = Array.from('"\\,{}[]', byteOf)
const isDelimiter = Array.from({ length: 256 }, (_, byte) => '",:{}[] \t\r\n'.includes(String.fromCharCode(byte)))

class FieldSearch {
  /** Null while undecided. */
  result: boolean | null = null
  private readonly json: Buffer
  private readonly condition: FieldCondition
  /** The current member or item of each open container on the path. Null in an object means that a name comes next. */
  private readonly position: (PathStep | null)[] = []
  /** The number of open containers that are not on the path. */
  private skippedDepth = 0
  private token: 'string' | 'literal' | null = null
  private tokenStart = 0
  private at: number

  constructor(json: Buffer, condition: FieldCondition) {
    this.json = json
    this.condition = condition
    const hasByteOrderMark = json[0] === 0xef && json[1] === 0xbb && json[2] === 0xbf
    this.at = hasByteOrderMark ? 3 : 0
  }

  advanceTo(end: number): void {
    for (; this.at < end && this.result === null; this.at += 1) {
      const byte = this.json[this.at] ?? 0
      if (this.token === 'string') {
        if (byte === backslash) this.at += 1
        else if (byte === quote) this.endToken(this.at + 1)
      } else if (isDelimiter[byte] === true) {
        if (this.token === 'literal') this.endToken(this.at)
        if (this.result === null) this.onDelimiter(byte)
      } else if (this.token === null) this.startToken('literal')
    }
  }

  private onDelimiter(byte: number): void {
    const { position } = this
    if (byte === quote) this.startToken('string')
    else if (byte === openBrace || byte === openBracket) {
      if (this.skippedDepth > 0 || position.length === this.condition.path.length || !this.isOnPath()) this.skippedDepth += 1
      else position.push(byte === openBracket ? 0 : null)
    } else if (byte === closeBrace || byte === closeBracket) {
      if (this.skippedDepth > 0) this.skippedDepth -= 1
      else if (position.length > 1) position.pop()
      else this.result = false
    } else if (byte === comma && this.skippedDepth === 0 && position.length > 0) {
      const step = position.pop()
      position.push(typeof step === 'number' ? step + 1 : null)
    }
  }

  private startToken(kind: 'string' | 'literal'): void {
    if (this.position.length === 0) this.result = false
    this.token = kind
    this.tokenStart = this.at
  }

  private endToken(end: number): void {
    const { position, condition, token: kind } = this
    this.token = null
    if (this.skippedDepth > 0) return
    const isName = position.at(-1) === null
    if (!isName && (position.length < condition.path.length || !this.isOnPath())) return
    const isWhole = end - this.tokenStart <= tokenBytesMax
    const token = this.json.toString('utf8', this.tokenStart, Math.min(end, this.tokenStart + tokenBytesMax))
    if (isName) position[position.length - 1] = stringOf(token) ?? token
    else if (isWhole && (kind === 'string' ? stringOf(token) === condition.text : canonicalLiteral(token) === condition.literal))
      this.result = true
  }

  private isOnPath(): boolean {
    const depth = this.position.length
    if (depth === 0) return true
    const [step, wanted] = [this.position[depth - 1], this.condition.path[depth - 1]]
    return step === wanted || (wanted === anyIndex && typeof step === 'number')
  }
}
