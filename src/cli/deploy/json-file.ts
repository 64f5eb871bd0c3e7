// Reads the JSON files of a deployment. An error names its line, and never a value, which may be a secret.
import { parse } from 'lossless-json'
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
  try {
    // JSON.parse does not report the position of every error.
    parse(text, null, { onDuplicateKey: () => undefined })
  } catch (error) {
    const position = Number(/\d+$/.exec(String(error))?.[0] ?? 0)
    const comma = /^[\]}]/.test(text.slice(position)) ? text.slice(0, position).search(/,\s*$/) : -1
    const line = text.slice(0, comma < 0 ? position : comma).split('\n').length
    throw usageProblem(
      `${path}:${line} is not valid JSON. ${comma < 0 ? 'Correct it, or restore it from a copy' : 'Remove the last comma'}.`,
    )
  }
  const lines = fieldLines(path, text)
  const result = v.safeParse(schema, JSON.parse(text))
  if (result.success) return result.output
  // A misspelled field is also a missing one.
  const unknown = result.issues.find((it) => it.expected === 'never')
  const field = v.getDotPath(unknown ?? result.issues[0]) ?? 'the content'
  const line = lines.get(field) ?? lines.get(field.replace(/\.\w+$/, '')) ?? 1
  throw usageProblem(`${path}:${line}: ${field} ${unknown?.message ?? 'is missing or invalid.'}`)
}

/** The line of each field of valid JSON, by a path such as `nodes.0.host`. @throws StartProblem for a repeated field */
export function fieldLines(path: string, text: string): ReadonlyMap<string, number> {
  const lines = new Map<string, number>()
  const open: { key: string | number; readonly names: Set<string> }[] = []
  let line = 1
  for (const [token, colon] of text.matchAll(/"(?:[^"\\]|\\.)*"(?=\s*(:)?)|[{}[\],\n]/g)) {
    const parent = open.at(-1)
    if (colon !== undefined && parent !== undefined) {
      parent.key = String(JSON.parse(token))
      if (parent.names.has(parent.key)) throw usageProblem(`${path}:${line}: ${token} appears twice. Remove one of them.`)
      parent.names.add(parent.key)
    }
    if (colon !== undefined || token === '{') lines.set(open.map((it) => it.key).join('.'), line)
    if (token === '\n') line += 1
    else if (token === '{' || token === '[') open.push({ key: 0, names: new Set() })
    else if (token === '}' || token === ']') open.pop()
    else if (token === ',' && typeof parent?.key === 'number') parent.key += 1
  }
  return lines
}
