// Reads a YAML or JSON resource file. Each scalar but `null` stays text, so `no`, `007` and a 64-bit number keep their meaning.
import { type Document, type ErrorCode, isAlias, isMap, isNode, isScalar, isSeq, LineCounter, parseAllDocuments, visit } from 'yaml'
import { messageOf } from '../../../base/log-text.ts'
import { decodeText } from '../../../node/user-files.ts'
import type { Resources } from '../declared.ts'
import { checkDocuments, type FileDeps, type ResourceDocument } from './check.ts'
import { type Path, Problems } from './problems.ts'
import { ignoredFields, isMapping } from './schema.ts'

/** Both count what aliases expand to. */
const valuesMax = 500_000
const depthMax = 32

/** The parser's own messages can quote the source, which may hold a password. */
const syntaxAdvice: Partial<Record<ErrorCode, string>> = {
  TAB_AS_INDENT: 'Indent with spaces, not tabs.',
  BAD_INDENT: 'Align the entries of one map or list, and close each bracket.',
  MISSING_CHAR: 'A quote, bracket, comma, colon or space is missing.',
  BAD_DQ_ESCAPE: 'Put text with a backslash in single quotes.',
  BAD_ALIAS: 'Put * in quotes.',
}
const generalAdvice = 'Check the indentation and the space after each colon, and quote text with special characters.'

type LineOf = (node: unknown) => number

export interface ParseOptions {
  readonly mayBeEmpty: boolean
  /** The files of one plan share it. */
  readonly budget: { values: number }
}

/** For the text of one file. */
export function parseResources(source: string | Buffer, deps: FileDeps = {}): Resources {
  const problems = new Problems(deps.name)
  const documents = parseDocuments(source, problems, { mayBeEmpty: false, budget: { values: 0 } })
  return checkDocuments(
    documents.map((it) => ({ ...it, deps })),
    problems,
  )
}

/** Returns the documents that are not blank, and none if the syntax is wrong. */
export function parseDocuments(source: string | Buffer, problems: Problems, options: ParseOptions): Omit<ResourceDocument, 'deps'>[] {
  const text = textOf(source, problems)
  const lineCounter = new LineCounter()
  const lineAt = (offset: number): number => lineCounter.linePos(offset).line
  const lineOf: LineOf = (node) => lineAt(isNode(node) ? (node.range?.[0] ?? 0) : 0)
  // The parser's search for duplicate keys takes quadratic time.
  const documents = parseAllDocuments(text, { schema: 'failsafe', uniqueKeys: false, prettyErrors: false, lineCounter })
  const foreign = foreignSyntaxOffset(text, documents)
  if (foreign !== null) problems.fail([], 'Remove this Markdown fence or JavaScript comment. A comment starts with #.', lineAt(foreign))
  const errors = documents.flatMap((it) => it.errors)
  const space = foreignSpaceOffset(text, documents)
  if (space !== null) {
    const code = text.charCodeAt(space).toString(16).toUpperCase().padStart(4, '0')
    problems.fail([], `Replace the ${code === '00A0' ? 'no-break' : 'Unicode'} space (U+${code}) with an ordinary space.`, lineAt(space))
  }
  for (const { code, pos } of errors) problems.add([], `Invalid YAML or JSON. ${syntaxAdvice[code] ?? generalAdvice}`, lineAt(pos[0]))
  if (errors.length > 0) return []
  const filled = documents.filter((it) => !isBlank(it.contents))
  if (filled.length === 0 && !options.mayBeEmpty) problems.add([], 'The file is empty. To declare nothing, write {}.')
  return filled.map((document) => {
    const own = problems.next()
    return { given: contentOf(document, own, lineOf, options.budget), problems: own }
  })
}

/** YAML reads a Markdown fence or a JavaScript comment as text, and would report another line or cause. A description may hold them. */
function foreignSyntaxOffset(text: string, documents: readonly Document[]): number | null {
  const offsets = Array.from(text.matchAll(/^[ \t]*(?:```|\/\/|\/\*)/gm), (it) => it.index)
  return firstOutside(/^BLOCK/, offsets, text, documents)
}

/** Text from a web page may have other spaces where YAML needs ordinary ones: in the indentation, after a dash, or at a key's colon. */
function foreignSpaceOffset(text: string, documents: readonly Document[]): number | null {
  const matches = text.matchAll(/^[ -]*(?:[\w."'][\w."'-]*:?)?[\u00a0\u2000-\u200a\u202f\u3000]/gm)
  const offsets = Array.from(matches)
    .filter((it) => /^[ -]*.$|:.$/.test(it[0]) || text[it.index + it[0].length] === ':')
    .map((it) => it.index + it[0].length - 1)
  return firstOutside(/^(?:BLOCK|QUOTE)/, offsets, text, documents)
}

/** The first of `offsets` that is not in a scalar of these types. */
function firstOutside(types: RegExp, offsets: readonly number[], text: string, documents: readonly Document[]): number | null {
  if (offsets.length === 0) return null
  const isInside = new Uint8Array(text.length)
  for (const document of documents)
    visit(document, {
      Scalar: (_, { type, range }) => {
        if (types.test(type ?? '') && range) isInside.fill(1, range[0], range[1])
      },
    })
  return offsets.find((it) => isInside[it] === 0) ?? null
}

function contentOf(document: Document, problems: Problems, lineOf: LineOf, budget: ParseOptions['budget']): unknown {
  const [anchors, targets] = [new Map<string, unknown>(), new Map<unknown, unknown>()]
  visit(document, {
    Alias: (_, node) => void targets.set(node, anchors.get(node.source)),
    Value: (_, node) => {
      if (node.anchor !== undefined) anchors.set(node.anchor, node)
    },
  })
  const valueOf = (node: unknown, path: Path, depth: number): unknown => {
    budget.values += 1
    if (budget.values > valuesMax || depth > depthMax)
      problems.fail(
        [],
        `With its aliases expanded, the input exceeds ${valuesMax} values or ${depthMax} levels. Simplify or split it.`,
        lineOf(node),
      )
    if (isAlias(node))
      return valueOf(targets.get(node) ?? problems.fail(path, 'The alias has no anchor. Quote text that starts with *.'), path, depth)
    if (isNode(node) && node.tag?.startsWith('!') === true) problems.add(path, 'Tags are not supported. Quote text that starts with !.')
    if (isSeq(node))
      return node.items.map((item, index) => {
        problems.setLine([...path, index], lineOf(item))
        return valueOf(item, [...path, index], depth + 1)
      })
    if (isScalar(node) && !isBlank(node)) return node.type === 'PLAIN' && /^(?:null|~)$/i.test(String(node.value)) ? null : node.value
    if (!isMap(node)) {
      if (!mayBeBlank(path)) problems.add(path, 'The value is missing. Write one, or remove the key.')
      return path.length === 2 ? {} : undefined
    }
    const [own, merged] = [new Map<string, unknown>(), new Map<string, unknown>()]
    for (const { key, value } of node.items) {
      const name = isScalar(key) ? String(key.value) : problems.fail(path, 'A key must be text. Render a template first.', lineOf(key))
      problems.setLine([...path, name], lineOf(key))
      if (own.has(name)) problems.add([...path, name], 'The key appears twice. Keep one.')
      const content = valueOf(value, [...path, name], depth + 1)
      if (name !== '<<') own.set(name, content)
      else
        for (const base of [content].flat().reverse())
          for (const entry of isMapping(base) ? Object.entries(base) : problems.fail(path, '<< needs a map, as in <<: *defaults.'))
            merged.set(...entry)
    }
    return Object.fromEntries([...merged, ...own])
  }
  problems.setLine([], lineOf(document.contents))
  return valueOf(document.contents, [], 0)
}

/** A section, a resource or a note may be blank. Another blank field is more likely a gap in a template. */
function mayBeBlank(path: Path): boolean {
  const isSetting = path.at(-2) === 'config' || path.at(-2) === 'deadLetterConfig'
  return path.length <= 2 || (ignoredFields.test(String(path.at(-1))) && !isSetting)
}

function isBlank(node: unknown): boolean {
  return node === null || (isScalar(node) && node.type === 'PLAIN' && node.source === '')
}

function textOf(source: string | Buffer, problems: Problems): string {
  try {
    return decodeText('the file', typeof source === 'string' ? Buffer.from(source) : source)
  } catch (error) {
    return problems.fail([], messageOf(error))
  }
}
