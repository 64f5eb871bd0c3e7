// Reads the files that users supply. Notepad writes a byte order mark, and Windows PowerShell writes UTF-16 with one.
import { isUtf8 } from 'node:buffer'
import { readFileSync } from 'node:fs'
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js'
import { messageOf } from '../base/log-text.ts'
import { usageProblem } from './exit-codes.ts'

/**
 * "Decode" of the WHATWG Encoding Standard: UTF-8, unless a byte order mark says UTF-16. Invalid bytes become U+FFFD, so use it only for
 * text that programs write, such as PEM and HTTP responses.
 */
export function decodeLeniently(bytes: Buffer): string {
  return legacyHookDecode(bytes)
}

/** The text with LF as the line end. @throws StartProblem unless the bytes are UTF-8, or UTF-16 with a byte order mark */
export function decodeText(source: string, bytes: Buffer): string {
  const text = decodeLeniently(bytes).replaceAll(/\r\n?/g, '\n')
  // UTF-16 without a mark and UTF-32 decode without an error, but with NUL. In valid UTF-8, U+FFFD is a character of the text.
  const invalidAt = text.search(isUtf8(bytes) ? /\0/ : /[\0\ufffd]/)
  if (invalidAt < 0) return text
  const line = text.slice(0, invalidAt).split('\n').length
  throw usageProblem(`Cannot read ${source}: line ${line} is not UTF-8 text; save it as UTF-8.`)
}

/** `subject` names the file's purpose in the error. @throws StartProblem */
export function readUserFile(path: string, subject: string): Buffer {
  try {
    return readFileSync(path)
  } catch (error) {
    throw Object.assign(usageProblem(`Cannot read ${subject}: ${messageOf(error)}.`), { cause: error })
  }
}

/** @throws StartProblem if the file cannot be read or decoded */
export function readUserText(path: string, subject: string): string {
  return decodeText(path, readUserFile(path, subject))
}
