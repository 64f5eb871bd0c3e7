import type { BytesExcerpt } from '../../../src/admin/records/record-excerpt.ts'

export type Format = 'json' | 'text' | 'hex'

export interface JsonToken {
  readonly kind: 'name' | 'string' | 'literal' | 'layout'
  readonly text: string
}

const hexLineBytes = 16
/** Deeper levels get no more indentation, so that the output is at most a fixed multiple of the input. */
const indentLevelsMax = 20
const jsonToken = /"[^"\\]*(?:\\.[^"\\]*)*"(\s*:)?|\{\s*\}|\[\s*\]|[{}[\],]|[^\s{}[\],]+/g

export function bytesOf({ encoding, data }: BytesExcerpt): Uint8Array {
  return encoding === 'utf8' ? new TextEncoder().encode(data) : Uint8Array.from(atob(data), (it) => it.charCodeAt(0))
}

export function textOf(field: BytesExcerpt): string {
  return field.encoding === 'utf8' ? field.data : new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytesOf(field))
}

/** Big-endian integers and similar data are often valid UTF-8, but contain a zero byte. */
export function isBinary({ encoding, data }: BytesExcerpt): boolean {
  return encoding === 'base64' || data.includes('\0')
}

export function isJson({ encoding, data, isTruncated }: Omit<BytesExcerpt, 'sizeBytes'>): boolean {
  if (encoding !== 'utf8' || isTruncated) return false
  try {
    JSON.parse(data)
    return true
  } catch {
    return false
  }
}

/** Indents valid JSON by its tokens, without parsing values, so that numbers, escapes and repeated names stay exactly as they are. */
export function indentJson(json: string): JsonToken[] {
  const tokens: JsonToken[] = []
  let depth = 0
  const newline = (): string => `\n${'  '.repeat(Math.min(depth, indentLevelsMax))}`
  for (const [text, colon] of json.matchAll(jsonToken)) {
    if (text === '{' || text === '[') {
      depth += 1
      tokens.push({ kind: 'layout', text: text + newline() })
    } else if (text === '}' || text === ']') {
      depth -= 1
      tokens.push({ kind: 'layout', text: newline() + text })
    } else if (text === ',') tokens.push({ kind: 'layout', text: text + newline() })
    else if (colon !== undefined) tokens.push({ kind: 'name', text: text.slice(0, -colon.length) }, { kind: 'layout', text: ': ' })
    else if (text.startsWith('"')) tokens.push({ kind: 'string', text })
    else tokens.push({ kind: 'literal', text: text.replace(/\s/g, '') })
  }
  return tokens
}

export function indentedText(json: string): string {
  return indentJson(json)
    .map((it) => it.text)
    .join('')
}

export function hexBytes(bytes: Uint8Array): string {
  return Array.from(bytes, (it) => it.toString(16).padStart(2, '0')).join(' ')
}

export function hexDump(bytes: Uint8Array): string {
  const lines: string[] = []
  for (let at = 0; at < bytes.length; at += hexLineBytes) {
    const line = bytes.subarray(at, at + hexLineBytes)
    const ascii = Array.from(line, (it) => (it >= 0x20 && it < 0x7f ? String.fromCharCode(it) : '.')).join('')
    lines.push(`${at.toString(16).padStart(8, '0')}  ${hexBytes(line).padEnd(hexLineBytes * 3)} ${ascii}`)
  }
  return lines.join('\n')
}
