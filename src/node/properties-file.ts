import { Properties, type PropertyNode } from 'properties-file/parser'
import { isSensitive, type KeyLookup } from '../config/config-key.ts'
import type { ConfigProblem, PropertiesFile, PropertyEntry } from '../config/primitives.ts'
import { readUserText } from './user-files.ts'

/** Reads a node's file. @throws StartProblem if the file cannot be read or decoded */
export function readPropertiesFile(path: string, findKey: KeyLookup): PropertiesFile {
  return parsePropertiesFile(readUserText(path, 'the configuration'), findKey)
}

export function parsePropertiesFile(text: string, findKey: KeyLookup): PropertiesFile {
  const { nodes, malformedLines } = parseNodes(text)
  const problems: ConfigProblem[] = []
  const warnings: ConfigProblem[] = []
  const entries = nodes.map((node) => {
    const entry = entryOf(node)
    const note = (message: string): ConfigProblem => ({ line: entry.line, name: entry.name, message })
    const spans = (line: number): boolean => node.startingLineNumber <= line && line <= node.endingLineNumber
    if (malformedLines.some(spans)) {
      problems.push(note(`has a backslash before 'u', which starts a Unicode escape and needs four hexadecimal digits; ${backslashRemedy}`))
      return entry
    }
    warnings.push(...backslashWarnings(node, findKey).map(note))
    return entry
  })
  return { entries, problems, warnings }
}

/** Parses the text of a Java properties file into entries with line numbers. Duplicate names are kept. */
export function readProperties(text: string): readonly PropertyEntry[] {
  return parseNodes(text).nodes.map(entryOf)
}

/** The lines of each entry, counted from 1. A continued value has several. */
export function readPropertySpans(text: string): readonly { name: string; firstLine: number; lastLine: number }[] {
  return parseNodes(text).nodes.map((it) => ({ name: it.key, firstLine: it.startingLineNumber, lastLine: it.endingLineNumber }))
}

function entryOf(node: PropertyNode): PropertyEntry {
  return { name: node.key, value: node.value.trim(), line: node.startingLineNumber }
}

/** The parser throws at a malformed `\u` escape without naming the line. Such escapes are kept as text, and their lines returned. */
function parseNodes(text: string): { readonly nodes: readonly PropertyNode[]; readonly malformedLines: readonly number[] } {
  const parse = (source: string): PropertyNode[] => new Properties(source).nodes.filter((node) => node.type === 'property')
  try {
    return { nodes: parse(text), malformedLines: [] }
  } catch {
    const lines = text.split(/\r\n|\r|\n/)
    const escaped = lines.map((line) => line.replace(/\\\\|\\u(?![0-9a-fA-F]{4})/g, (it) => (it === '\\u' ? '\\\\u' : it)))
    return { nodes: parse(escaped.join('\n')), malformedLines: lines.flatMap((line, i) => (line === escaped[i] ? [] : [i + 1])) }
  }
}

const backslashRemedy = 'write \\\\ for a backslash, or use / in a path'
/** The keys that clients share with brokers, apart from those of TLS and SASL. */
const commonKey = /^(?:(?:compression|connections|metrics?|socket)\.[a-z.]+|config\.providers|fetch\.max\.bytes|request\.timeout\.ms)$/

function backslashWarnings(node: PropertyNode, findKey: KeyLookup): readonly string[] {
  const warnings: string[] = []
  const swallowed = node.rawLines.slice(1).flatMap((line) => /^\s*([\w.]+)\s*=/.exec(line)?.[1] ?? [])
  const setting = swallowed.find((name) => findKey(name) !== undefined || commonKey.test(name))
  if (setting !== undefined)
    warnings.push(`ends with a backslash, so the line that sets ${setting} is part of its value; remove the backslash`)
  // Properties.store writes these escapes, so they are intended.
  const unusual = node.escapedValue.replace(/\\[\\:=#! u]/g, '').includes('\\')
  // Inline PEM needs escaped or continued lines.
  const isPem = node.escapedValue.includes('-----BEGIN ')
  if (unusual && !isPem && findKey(node.key)?.acted === true) {
    warnings.push(`contains a backslash, which starts an escape and is not kept${resultOf(node, findKey)}; ${backslashRemedy}`)
  }
  return warnings
}

/** An unknown key may hold a secret. */
function resultOf(node: PropertyNode, findKey: KeyLookup): string {
  const key = findKey(node.key)
  return key === undefined || isSensitive(key) ? '' : `: the value is '${node.value.trim()}'`
}
