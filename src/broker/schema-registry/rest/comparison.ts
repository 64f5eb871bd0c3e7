// Compares a submitted schema with stored ones.
import type { SchemaContent, SchemaVersion } from '../../../coordinators/schemas/records.ts'
import type { RegistryState } from '../../../coordinators/schemas/registry-state.ts'
import { SchemaError, type SchemaReference, type SchemaSource } from '../../../schemas/codec.ts'
import { type Call, hasFlag, live } from './call.ts'
import { requireReadable } from './rights.ts'

/** A submitted schema, validated and in its canonical form. */
export interface Candidate {
  readonly content: SchemaContent
  readonly source: SchemaSource
  readonly identity: string
  readonly normalize: boolean
}

/** The limits of Odradek's own client, so that it can read every schema that the registry accepts. */
const referencesMax = 100
const sourceCharsMax = 2 * 1024 * 1024
const messagesMax = 20

/** A stored text may come from another registry or release, so it is not compared directly. */
const identities = { plain: new WeakMap<SchemaVersion, string>(), normalized: new WeakMap<SchemaVersion, string>() }
/** One request can be compared with thousands of versions. */
const referenceTexts = new WeakMap<SchemaContent['references'], string>()

/** Adds the direct and indirect references. @throws SchemaError */
export function sourceOf(state: RegistryState, root: SchemaContent): SchemaSource {
  const references: SchemaReference[] = []
  // The root's own choice of a version wins over that of a reference.
  const direct = new Map(root.references.map((it) => [it.name, it]))
  const seen = new Set<string>()
  let chars = root.schema.length
  const visit = (parent: SchemaContent): void => {
    for (const reference of parent.references) {
      const { name, subject, version } = direct.get(reference.name) ?? reference
      if (seen.has(name)) continue
      if (seen.add(name).size > referencesMax) throw new SchemaError(`the schema has more than ${referencesMax} references`)
      const child = state.version({ subject, version })
      if (child === undefined) throw new SchemaError(`the referenced version ${version} of subject '${subject}' does not exist`)
      chars += child.schema.length
      if (chars > sourceCharsMax) throw new SchemaError(`the schema and its references exceed ${sourceCharsMax} characters`)
      visit(child)
      references.push({ name, schema: child.schema })
    }
  }
  visit(root)
  return { type: root.schemaType, schema: root.schema, references }
}

/** Rejects with SchemaError. */
export async function candidateOf(call: Call, state: RegistryState, subject: string, submitted: SchemaContent): Promise<Candidate> {
  if (submitted.references.length > referencesMax) throw new SchemaError(`the schema has more than ${referencesMax} references`)
  const references = submitted.references.map((it) => {
    const reference = it.version === -1 ? { ...it, version: live(state.versionsOf(it.subject)).at(-1)?.version ?? -1 } : it
    requireReadable(call, state, reference)
    return reference
  })
  const { schemaType, metadata, ruleSet } = submitted
  const normalize = hasFlag(call, 'normalize') || state.config(subject).normalize === true
  const source = sourceOf(state, { ...submitted, references })
  const { text, identity } = await call.analyzer.canonicalForm(source, normalize)
  return { content: { schemaType, references, metadata, ruleSet, schema: text }, source: { ...source, schema: text }, identity, normalize }
}

/** Compares everything except the text. */
export function hasSameProperties(a: SchemaContent, b: SchemaContent): boolean {
  return a.schemaType === b.schemaType && a.metadata === b.metadata && a.ruleSet === b.ruleSet && referencesText(a) === referencesText(b)
}

function referencesText({ references }: SchemaContent): string {
  const text =
    referenceTexts.get(references) ??
    references
      .map((it) => JSON.stringify([it.name, it.subject, it.version]))
      .sort()
      .join()
  referenceTexts.set(references, text)
  return text
}

/** A schema without metadata or rules takes them from `from`, so that a serializer does not drop a subject's rules. */
export function inheriting(content: SchemaContent, from: SchemaContent | undefined): SchemaContent {
  return { ...content, metadata: content.metadata ?? from?.metadata, ruleSet: content.ruleSet ?? from?.ruleSet }
}

/** The latest of `versions` that has the candidate's schema. */
export async function findSame(
  { analyzer }: Call,
  state: RegistryState,
  { content, identity, normalize }: Candidate,
  versions: readonly SchemaVersion[],
): Promise<SchemaVersion | undefined> {
  const known = normalize ? identities.normalized : identities.plain
  const similar = versions.filter((it) => hasSameProperties(inheriting(content, it), it)).reverse()
  const exact = similar.find((it) => it.schema === content.schema)
  if (exact !== undefined) return exact
  for (const version of similar) {
    try {
      if (!known.has(version)) known.set(version, (await analyzer.canonicalForm(sourceOf(state, version), normalize)).identity)
    } catch (error) {
      if (!(error instanceof SchemaError)) throw error
    }
    if (known.get(version) === identity) return version
  }
  return undefined
}

/** The reasons why the subject's compatibility level forbids the candidate after `versions`. It stops at the first version that has any. */
export async function incompatibilities(
  call: Call,
  state: RegistryState,
  subject: string,
  { source }: Candidate,
  versions: readonly SchemaVersion[],
): Promise<string[]> {
  const level = state.config(subject).compatibilityLevel
  if (level === 'NONE') return []
  const check = async (roles: string, reader: SchemaSource, writer: SchemaSource): Promise<string[]> =>
    (await call.analyzer.incompatibilities(reader, writer)).slice(0, messagesMax).map((it) => `${roles}: ${it}`)
  for (const earlier of versions.slice(level.endsWith('_TRANSITIVE') ? 0 : -1).reverse()) {
    const name = `version ${earlier.version}`
    if (earlier.schemaType !== source.type) return [`The new schema has the type ${source.type}, but ${name} has ${earlier.schemaType}.`]
    try {
      const old = sourceOf(state, earlier)
      const backward = level.startsWith('FORWARD') ? [] : await check(`With the new schema as reader and ${name} as writer`, source, old)
      const forward = level.startsWith('BACKWARD') ? [] : await check(`With ${name} as reader and the new schema as writer`, old, source)
      if (backward.length + forward.length > 0) return [...backward, ...forward]
    } catch (error) {
      if (!(error instanceof SchemaError)) throw error
      return [`Cannot decide whether the new schema is compatible with ${name}: ${error.message}.`]
    }
  }
  return []
}
