// Compares a submitted schema with stored ones.
import { TimeSlices } from '../../../base/time-slices.ts'
import type { SchemaContent, SchemaVersion } from '../../../coordinators/schemas/records.ts'
import type { RegistryState } from '../../../coordinators/schemas/registry-state.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import {
  referencesMax,
  SchemaError,
  type SchemaReference,
  type SchemaSource,
  sourceCharsMax,
  uncountedMapsComment,
} from '../../../schemas/codec.ts'
import { type Call, hasFlag, live } from './call.ts'
import { contractOf } from './data-contract.ts'
import { requireReadable } from './rights.ts'

/** A submitted schema in its canonical form. It has parsed, but only `requireValid` validates it. */
export interface Candidate {
  readonly content: SchemaContent
  readonly submittedText: string
  /** Null for a stored text that the running release cannot parse. */
  readonly identity: string | null
  readonly normalize: boolean
}

const messagesMax = 20
/** Bounds the analyses in the search for an equal schema in other subjects. */
const lookAlikesMax = 20
const searchWordsMax = 16

/** A stored text may come from another registry or release, so it is not compared directly. */
const identities = { plain: new WeakMap<SchemaVersion, string>(), normalized: new WeakMap<SchemaVersion, string>() }
const vocabularies = new WeakMap<SchemaContent, number>()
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
  const content = { schemaType, references, metadata, ruleSet, schema: submitted.schema }
  try {
    const source = { ...sourceOf(state, content), skipsMapEntries: call.skipsMapEntries }
    const { text, identity } = await call.analyzer.canonicalForm(source, normalize, true)
    return { content: { ...content, schema: text }, submittedText: content.schema, identity, normalize }
  } catch (error) {
    if (!(error instanceof SchemaError) || !state.withText(content.schema).some((it) => hasSameReferences(it, content))) throw error
    return { content, submittedText: content.schema, identity: null, normalize }
  }
}

/** Applies the rules for a new schema. Rejects with SchemaError. */
export async function requireValid(call: Call, state: RegistryState, subject: string, candidate: Candidate): Promise<void> {
  const { content, submittedText, normalize } = candidate
  if (content.schemaType === 'AVRO' && state.config(subject).validateNewSchemas === false) return
  await call.analyzer.canonicalForm(sourceOf(state, { ...content, schema: submittedText }), normalize)
}

/** Also compares the type. */
function hasSameReferences(a: SchemaContent, b: SchemaContent): boolean {
  return a.schemaType === b.schemaType && referencesText(a) === referencesText(b)
}

/** Compares everything except the text. */
export function hasSameProperties(a: SchemaContent, b: SchemaContent): boolean {
  if (!hasSameReferences(a, b)) return false
  const [x, y] = [contractOf(a), contractOf(b)]
  return x.metadata === y.metadata && x.ruleSet === y.ruleSet && x.version === y.version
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

/** A request may omit the metadata, the rule set and the property `confluent:version`. */
function matchesContract(submitted: SchemaContent, stored: SchemaVersion): boolean {
  const [x, y] = [contractOf(submitted), contractOf(stored)]
  return (
    (submitted.metadata === undefined || x.metadata === y.metadata) &&
    (submitted.ruleSet === undefined || x.ruleSet === y.ruleSet) &&
    (x.version === undefined || x.version === (y.version ?? String(stored.version)))
  )
}

/** Null if the schema does not parse. An overloaded analyzer rejects with another error, which must reach the client. */
async function identityOf({ analyzer }: Call, state: RegistryState, version: SchemaVersion, normalize: boolean): Promise<string | null> {
  const known = normalize ? identities.normalized : identities.plain
  try {
    if (!known.has(version)) known.set(version, (await analyzer.canonicalForm(sourceOf(state, version), normalize, true)).identity)
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error
  }
  return known.get(version) ?? null
}

/**
 * The version that has the candidate's schema, as in Confluent's `ParsedSchema.canLookup`. A version with exactly the candidate's properties
 * wins over one whose data contract the request omits, and that wins over one whose references it omits. Then the latest wins.
 */
export async function findSame(
  call: Call,
  state: RegistryState,
  { content, submittedText, identity, normalize }: Candidate,
  versions: readonly SchemaVersion[],
): Promise<SchemaVersion | undefined> {
  const similar = versions.filter((it) => it.schemaType === content.schemaType && matchesContract(content, it)).reverse()
  const groups = [
    similar.filter((it) => hasSameProperties(content, it)),
    similar.filter((it) => hasSameReferences(content, it) && !hasSameProperties(content, it)),
    similar.filter((it) => content.references.length === 0 && it.references.length > 0),
  ]
  for (const group of groups) {
    // A schema that needs the references which it omits does not say which of their versions its records have.
    if (group === groups[2] && group.length > 0 && !(await isSelfContained(call, content))) break
    const exact = group.find((it) => it.schema === content.schema) ?? group.find((it) => it.schema === submittedText)
    if (exact !== undefined) return exact
    if (identity === null) continue
    for (const version of group) {
      if ((await identityOf(call, state, version, normalize)) !== identity) continue
      // Normalization hides that the stored text counts map entries. Records of a writer that does not would be misread.
      // Java is such a writer with any text, if it asks for the normalization itself.
      const skipsMapEntries = call.skipsMapEntries || (hasFlag(call, 'normalize') ? /[;{]/ : /\bmap\s*</).test(submittedText)
      if (!normalize || !skipsMapEntries || !(await countsMapEntries(call, state, version))) return version
    }
  }
  return undefined
}

/** An Avro schema with an undefined name does not parse, but the other types parse without their imports. */
async function isSelfContained({ analyzer }: Call, { schemaType: type, schema }: SchemaContent): Promise<boolean> {
  try {
    if (type !== 'AVRO') await analyzer.canonicalForm({ type, schema, references: [] }, false)
    return true
  } catch (error) {
    if (error instanceof SchemaError) return false
    throw error
  }
}

/** Whether the index of a nested Protobuf message depends on a declared map entry. The canonical text declares no other entries. */
async function countsMapEntries({ analyzer }: Call, state: RegistryState, version: SchemaVersion): Promise<boolean> {
  if (version.schemaType !== 'PROTOBUF' || !version.schema.includes('map_entry')) return false
  return (await analyzer.canonicalForm(sourceOf(state, version), false, true)).text.includes('option map_entry = true;')
}

/**
 * Release 0.4.0 stored every Protobuf descriptor with `map<K, V>`, and Confluent's registry declares the entries even for Node's serializer.
 * A serializer that cannot add a version must still find that one.
 */
export async function findFormerDescriptor(
  call: Call,
  state: RegistryState,
  subject: string,
  submitted: SchemaContent,
  versions: readonly SchemaVersion[],
): Promise<SchemaVersion | undefined> {
  const hasOtherForm = (text: string): boolean =>
    call.skipsMapEntries ? text.includes('map_entry') : text.includes('map<') && !text.endsWith(uncountedMapsComment)
  const former = versions.filter((it) => it.schemaType === 'PROTOBUF' && hasOtherForm(it.schema))
  if (former.length === 0) return undefined
  const candidate = await candidateOf({ ...call, skipsMapEntries: !call.skipsMapEntries }, state, subject, submitted)
  return findSame({ ...call, skipsMapEntries: false }, state, candidate, former)
}

/** The versions of all subjects that have the candidate's schema and references, with any data contract. Those with its text come first. */
export async function findEqual(call: Call, state: RegistryState, candidate: Candidate): Promise<SchemaVersion[]> {
  const { content, submittedText, normalize } = candidate
  const texts = new Set([content.schema, ...(normalize ? [] : [submittedText])])
  const equal = [...texts].flatMap((text) => state.withText(text).filter((it) => hasSameReferences(it, content)))
  if (candidate.identity === null) return equal
  // A normalized schema must not share the id of one that only becomes equal by normalizing.
  const { identity } = normalize ? await call.analyzer.canonicalForm(sourceOf(state, content), false, true) : candidate
  const wanted = [vocabularyOf(content), vocabularyOf({ ...content, schema: submittedText })]
  // The search for a few long words is much faster than the hash, whose first use on a full registry would delay writes by seconds.
  const words = wordsOf(content.schema)
    .sort((a, b) => b.length - a.length)
    .slice(0, searchWordsMax)
    .filter((it) => submittedText.includes(it))
  const verdicts = new Map<string, boolean>()
  const slices = new TimeSlices(call.ports.clock)
  for (const subject of state.subjects()) {
    for (const version of state.versionsOf(subject)) {
      if (slices.isOver) await slices.next()
      if (texts.has(version.schema) || !hasSameReferences(version, content)) continue
      if (!words.every((it) => version.schema.includes(it)) || !wanted.includes(vocabularyOf(version))) continue
      if (!verdicts.has(version.schema) && verdicts.size < lookAlikesMax)
        verdicts.set(version.schema, (await identityOf(call, state, version, false)) === identity)
      if (verdicts.get(version.schema) === true) equal.push(version)
    }
  }
  return equal
}

function wordsOf(text: string): string[] {
  return [...new Set(text.match(/\b[a-z_]\w*/gi))]
}

/** A hash of the words in a schema. It survives changes of layout and order, and so spares the analysis of nearly all other schemas. */
function vocabularyOf(content: SchemaContent): number {
  const hash = vocabularies.get(content) ?? crc32c(Buffer.from(wordsOf(content.schema).sort().join()))
  vocabularies.set(content, hash)
  return hash
}

/** The reasons why the subject's compatibility level forbids the candidate after `versions`. It stops at the first version that has any. */
export async function incompatibilities(
  call: Call,
  state: RegistryState,
  subject: string,
  { content }: Candidate,
  versions: readonly SchemaVersion[],
): Promise<string[]> {
  const level = state.config(subject).compatibilityLevel
  if (level === 'NONE') return []
  const check = async (roles: string, reader: SchemaSource, writer: SchemaSource): Promise<string[]> =>
    (await call.analyzer.incompatibilities(reader, writer)).slice(0, messagesMax).map((it) => `${roles}: ${it}`)
  for (const earlier of versions.slice(level.endsWith('_TRANSITIVE') ? 0 : -1).reverse()) {
    const name = `version ${earlier.version}`
    if (earlier.schema === content.schema && hasSameReferences(earlier, content)) continue
    if (earlier.schemaType !== content.schemaType)
      return [`The new schema has the type ${content.schemaType}, but ${name} has ${earlier.schemaType}.`]
    try {
      const [source, old] = [sourceOf(state, content), sourceOf(state, earlier)]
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
