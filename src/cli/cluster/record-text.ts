import { isUtf8 } from 'node:buffer'
import { escapeText } from './output.ts'

/** Controls that a terminal acts on, except the tab. Joiners and non-ASCII spaces stay, because ordinary text and emoji contain them. */
const unsafe = /(?!\t)[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu
/** On Latin-1 text: a well-formed UTF-8 sequence of several bytes (Unicode, table 3-7), or else one byte above ASCII. */
const nonAscii =
  /[\xc2-\xdf][\x80-\xbf]|(?:\xe0[\xa0-\xbf]|[\xe1-\xec\xee\xef][\x80-\xbf]|\xed[\x80-\x9f])[\x80-\xbf]|(?:\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf]{2}|[\x80-\xff]/g

/** A key or value as one line that is safe for a terminal. A byte that is not part of valid UTF-8 becomes `\xNN`. */
export function recordText(bytes: Buffer): { readonly text: string; readonly isEscaped: boolean } {
  const isValid = isUtf8(bytes)
  const decoded = isValid
    ? bytes.toString()
    : Buffer.from(bytes.toString('latin1').replace(nonAscii, escapeInvalidByte), 'latin1').toString()
  const text = decoded.replace(unsafe, escapeText)
  return { text, isEscaped: !isValid || text.length !== decoded.length }
}

function escapeInvalidByte(sequence: string): string {
  return sequence.length > 1 ? sequence : `\\x${sequence.charCodeAt(0).toString(16).toUpperCase()}`
}
