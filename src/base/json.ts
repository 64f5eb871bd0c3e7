import { messageOf } from './log-text.ts'

/** Null unless `text` is a JSON object. */
export function jsonObjectOf(text: string): Readonly<Record<string, unknown>> | null {
  try {
    const value: unknown = JSON.parse(text)
    return typeof value === 'object' && value !== null && !Array.isArray(value) ? { ...value } : null
  } catch {
    return null
  }
}

const typingMistakes: readonly (readonly [RegExp, string])[] = [
  [/^\s*$/, 'it is empty'],
  [/\0/, 'it mixes UTF-8 and UTF-16; save it as UTF-8'],
  [/```/, 'it has a Markdown code fence; remove it'],
  [/\/[/*]|#/, 'JSON has no comments; remove them'],
  [/['\u2018-\u201e]|[{,]\s*\w+\s*:/, 'JSON needs straight double quotes around names and strings'],
  [/,\s*[\]}]/, 'JSON allows no trailing comma before } or ]'],
  [/[\u00a0\u200b\ufeff]/, 'it contains a no-break space or an invisible character'],
]

/** Names the usual causes of an `error` of JSON.parse, whose own message gives only a position. */
export function jsonSyntaxProblem(text: string, error: unknown): string {
  const outsideStrings = text.replace(/\\./g, '').replace(/"[^"]*"/g, '""')
  const message = messageOf(error)
  const cause = typingMistakes.find(([pattern]) => pattern.test(outsideStrings))?.[1]
  return cause === undefined ? message : `${cause} (${message})`
}

/** JSON that parses to the same value, and also escapes the control and format characters that `JSON.stringify` leaves. */
export function jsonText(value: unknown, indent = 0): string {
  return escapedJson(JSON.stringify(value, null, indent))
}

/** The escapes of `jsonText`, for text that is already JSON. */
export function escapedJson(json: string): string {
  const escapeUnit = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
  return json.replace(/[\u007f-\u009f\u2028\u2029\p{Cf}]/gu, (it) => it.split('').map(escapeUnit).join(''))
}
