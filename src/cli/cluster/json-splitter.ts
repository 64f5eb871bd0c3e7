import { InvalidRecordError } from '../../client/records/topic-record.ts'
import { isJsonSpace, jsonStringEnd } from '../../base/json-source.ts'

const lineBreak = Buffer.from('\n')

/** With `objects` and `values`, a top-level array is a list of them. With `documents`, it is one value. */
type Unit = 'objects' | 'values' | 'documents'

/** Finds the JSON values in a sequence of lines: one per line, indented over several lines, or in an array. It does not validate them. */
export class JsonSplitter {
  /** The line on which the current object starts. */
  lineNumber = 0
  private readonly objectBytesMax: number
  private parts: Buffer[] = []
  private partBytes = 0
  private readonly unit: Unit
  /** The brackets of the current value. `depth` counts only these. */
  private brackets: '{}' | '[]' = '{}'
  private depth = 0
  private isInArray = false
  /** The first character of the previous token. */
  private previous = ''

  constructor(objectBytesMax: number, unit: Unit = 'objects') {
    this.unit = unit
    this.objectBytesMax = objectBytesMax
  }

  /** The objects that end on this line. @throws InvalidRecordError */
  *push(line: Buffer, lineNumber: number): Generator<Buffer> {
    // In ISO-8859-1, an index is a byte offset.
    const text = line.toString('latin1')
    let start = 0
    for (let at = 0; at < text.length; at += 1) {
      const char = text.charAt(at)
      if (isJsonSpace(char)) continue
      if (this.depth === 0) {
        this.lineNumber = lineNumber
        start = at
        if (this.unit !== 'objects' && !'{[],/#'.includes(char)) {
          at = this.scalarEnd(text, at) - 1
          yield line.subarray(start, at + 1)
        } else this.onTopLevel(char)
      } else if (char === '"') {
        at = jsonStringEnd(text, at) - 1
        if (at < 0) throw new InvalidRecordError('a JSON string is not closed; write a line break in it as \\n')
      } else if (char === this.brackets[0]) {
        // Otherwise a truncated line would absorb the rest of the input.
        if (!':,['.includes(this.previous)) throw this.notClosed()
        this.depth += 1
      } else if (char === this.brackets[1] && --this.depth === 0) yield this.take(line.subarray(start, at + 1))
      this.previous = char
    }
    if (this.depth === 0) return
    this.parts.push(line.subarray(start), lineBreak)
    this.partBytes += line.length - start + 1
    if (this.partBytes > this.objectBytesMax)
      throw new InvalidRecordError(`the JSON object exceeds the limit of ${this.objectBytesMax} bytes`)
  }

  /** @throws InvalidRecordError if the input is truncated */
  end(): void {
    if (this.depth > 0 || this.isInArray) throw this.notClosed()
  }

  /** Outside an array, a scalar takes the rest of its line, so that `1,5` is refused instead of becoming two records. */
  private scalarEnd(text: string, start: number): number {
    let end = text[start] === '"' ? jsonStringEnd(text, start) : start + 1
    if (!this.isInArray || end <= 0) return text.length
    while (end < text.length && text[end] !== ',' && text[end] !== ']') end += 1
    return end
  }

  private notClosed(): InvalidRecordError {
    return new InvalidRecordError(`the JSON ${this.depth > 0 && this.brackets === '{}' ? 'object' : 'array'} is not closed`)
  }

  private onTopLevel(char: string): void {
    const isArrayValue = char === '[' && (this.unit === 'documents' || (this.unit === 'values' && this.isInArray))
    this.brackets = isArrayValue ? '[]' : '{}'
    if (char === '{' || isArrayValue) this.depth = 1
    else if (char === (this.isInArray ? ']' : '[')) this.isInArray = !this.isInArray
    else if (char === '/' || char === '#') throw new InvalidRecordError('JSON has no comments; remove the comment')
    else if (char !== ',' && this.unit !== 'objects') throw new InvalidRecordError(`expected a JSON value, but found ${char}`)
    else if (char !== ',')
      throw new InvalidRecordError(
        `expected a JSON object such as {"key":"k","value":"v"}, but found ${char <= '~' ? char : 'a non-ASCII character'}`,
      )
  }

  private take(last: Buffer): Buffer {
    const object = this.parts.length === 0 ? last : Buffer.concat([...this.parts, last])
    this.parts = []
    this.partBytes = 0
    return object
  }
}
