// Reads the JSON files of a deployment. An error names its line, and never a value, which may be a secret.
import * as v from 'valibot'
import { suggestion } from '../../base/spelling.ts'
import { usageProblem } from '../../node/exit-codes.ts'

/** An object that refuses unknown fields. */
export function strictObject<T extends v.ObjectEntries>(entries: T) {
  return v.strictObject(entries, ({ expected, input }) => {
    const name = String(input)
    const advice = name.includes('.') ? ' A setting belongs in "settings".' : suggestion(name, Object.keys(entries))
    return expected === 'never' ? `is not a known field.${advice}` : ''
  })
}

/** `path` is for errors. @throws StartProblem */
export function parseJson<T>(path: string, text: string, schema: v.GenericSchema<unknown, T>): T {
  const lines = fieldLines(path, text)
  const result = v.safeParse(schema, JSON.parse(text))
  if (result.success) return result.output
  // A misspelled field is also a missing one.
  const unknown = result.issues.find((it) => it.expected === 'never')
  const field = v.getDotPath(unknown ?? result.issues[0]) ?? 'the content'
  const line = lines.get(field) ?? lines.get(field.replace(/\.\w+$/, '')) ?? 1
  throw usageProblem(`${path}:${line}: ${field} ${unknown?.message ?? 'is missing or invalid.'}`)
}

/** A string, another scalar, or one character (RFC 8259). */
const tokenPattern =
  /("(?:[ !#-[\]-\uffff]|\\["\\/bfnrt]|\\u[\da-fA-F]{4})*")|(true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)|[^ \t\r]/g

/**
 * The line of each field, by a path such as `nodes.0.host`. JSON.parse accepts a repeated field, and gives some errors no position.
 * @throws StartProblem
 */
export function fieldLines(path: string, text: string): ReadonlyMap<string, number> {
  const lines = new Map<string, number>()
  const open: { key: string | number; readonly end: string; readonly names: Set<string> }[] = []
  const invalid = (at: number, advice = 'Correct it, or restore it from a copy') =>
    usageProblem(`${path}:${at} is not valid JSON. ${advice}.`)
  let [line, commaLine, expected] = [1, 0, ['value']]
  for (const [token, string, scalar] of text.matchAll(tokenPattern)) {
    if (token === '\n') {
      line += 1
      continue
    }
    const parent = open.at(-1)
    const isValue = (string ?? scalar) !== undefined || token === '{' || token === '['
    const kind = string !== undefined && expected.includes('name') ? 'name' : isValue ? 'value' : token
    if (!expected.includes(kind)) throw commaLine > 0 && token === parent?.end ? invalid(commaLine, 'Remove the last comma') : invalid(line)
    commaLine = token === ',' ? line : 0
    if (kind === 'name' && parent !== undefined) {
      parent.key = String(JSON.parse(token))
      if (parent.names.has(parent.key)) throw usageProblem(`${path}:${line}: ${token} appears twice. Remove one of them.`)
      parent.names.add(parent.key)
    }
    if (kind === 'name' || token === '{') lines.set(open.map((it) => it.key).join('.'), line)
    if (token === '{' || token === '[') open.push({ key: 0, end: token === '{' ? '}' : ']', names: new Set() })
    else if (token === parent?.end) open.pop()
    else if (token === ',' && typeof parent?.key === 'number') parent.key += 1
    expected = kind === 'name' ? [':'] : kindsAfter(token, open.at(-1)?.end)
  }
  if (expected.length > 0) throw invalid(line)
  return lines
}

/** `end` closes the innermost object or array. */
function kindsAfter(token: string, end: string | undefined): string[] {
  if (end === undefined) return []
  const item = end === '}' && token !== ':' ? 'name' : 'value'
  return '{['.includes(token) ? [item, end] : ',:'.includes(token) ? [item] : [',', end]
}
