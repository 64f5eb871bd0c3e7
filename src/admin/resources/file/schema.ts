// The fields of a resource file, for its checks and its JSON Schema. No message repeats a value, which may be a misplaced password.
import * as v from 'valibot'
import { suggestion } from '../../../base/spelling.ts'
import { longDurationMsMax, ranges, readDuration, readInteger, readRate, Refusal } from '../../../client/arguments/values.ts'
import { describeCharacter, firstStrayCharacter, strayCharacters } from '../../../config/stray-characters.ts'
import { rateLimitRanges } from '../../../config/queue-rate-limit.ts'
import { aclNames } from '../../acl-bindings.ts'

/** The protocol's limit for a string. */
const textBytesMax = 32_767

export function isMapping(value: unknown): value is Record<string, unknown> {
  return Object.prototype.toString.call(value) === '[object Object]'
}

export function choiceAdvice(given: unknown, choices: readonly string[]): string {
  return suggestion(String(given), choices) || ` Use one of ${choices.join(', ')}.`
}

const notMapping = 'Expected a map, as in { key: value }.'
/** Valibot's objects also accept arrays, and its records drop keys such as `prototype`. */
const mapping = () => v.custom<Record<string, unknown>>(isMapping, notMapping)

function fields<Entries extends v.ObjectEntries>(entries: Entries, message?: string, otherKeys: readonly string[] = []) {
  const explain = ({ expected, input }: v.StrictObjectIssue): string =>
    expected === 'never' ? `Unknown key.${choiceAdvice(input, [...Object.keys(entries), ...otherKeys])}` : 'The key is missing. Add it.'
  return v.pipe(
    v.unknown(),
    v.check((it): boolean => isMapping(it), message ?? notMapping),
    v.strictObject(entries, message ?? explain),
  )
}

/** Notes for people and other tools. They are fields of an entry, so a topic or a setting may still have such a name. */
export const ignoredFields = /^(?:description$|x-)/

function entry<Entries extends v.ObjectEntries>(entries: Entries) {
  const withoutNotes = (it: unknown): unknown =>
    isMapping(it) ? Object.fromEntries(Object.entries(it).filter(([key]) => !ignoredFields.test(key))) : it
  const jsonSchema = { patternProperties: { [ignoredFields.source]: {} } }
  return v.pipe(v.unknown(), v.transform(withoutNotes), fields(entries, undefined, ['description', 'x-*']), v.metadata(jsonSchema))
}

/** A number, which may be quoted or have a unit. */
function quantity(read: (value: unknown) => number | Refusal) {
  return v.pipe(
    v.union([v.number(), v.string()], 'Expected a number.'),
    v.rawTransform(({ dataset: { value }, addIssue, NEVER }) => {
      const result = read(/^\d+(?:\.\d+)?(?:e[+-]?\d+)?$/i.test(String(value)) ? Number(value) : value)
      if (!(result instanceof Refusal)) return result
      addIssue({ message: result.message })
      return NEVER
    }),
  )
}

const integer = ([min, max]: readonly [number, number]) => quantity((it) => readInteger(it, min, max))
const duration = v.optional(quantity((it) => readDuration(it, 0, longDurationMsMax)))
const positive = v.optional(quantity((it) => (typeof it === 'number' && it > 0 && it < Infinity ? it : new Refusal('a number above 0'))))
const notFlag = 'Expected true or false.'
const flag = v.optional(
  v.pipe(
    v.union([v.boolean(), v.picklist(['true', 'True', 'TRUE', 'false', 'False', 'FALSE'])], notFlag),
    v.transform((it) => String(it).toLowerCase() === 'true'),
  ),
)

const onlyTrue = v.optional(
  v.pipe(
    v.union([v.literal(true), v.picklist(['true', 'True', 'TRUE'])], 'Expected true. Otherwise remove the field.'),
    v.transform(() => true as const),
  ),
)

/** Such text is more likely a list that lacks its brackets, or the space after a dash. */
export const isSingleName = (given: unknown): given is string => typeof given === 'string' && !/^-|[\s,;]/.test(given)
const notList = 'Expected one name, or a list, as in [a, b].'
const list = <Item extends v.GenericSchema>(item: Item) =>
  v.optional(
    v.pipe(
      v.unknown(),
      v.transform((it): unknown => (isSingleName(it) ? [it] : it)),
      v.array(item, notList),
      v.minLength(1, 'The list is empty. Fill it, or remove the key.'),
      // For the JSON Schema.
      v.metadata({ type: ['array', 'string'] }),
    ),
  )

export const text = v.pipe(
  v.string('Expected text. Put it in quotes.'),
  v.maxBytes(textBytesMax, `The text is longer than ${textBytesMax} bytes.`),
  v.check((it) => !it.includes('${'), 'Variables are not expanded. Write the value, or render the file first.'),
)
/** A name in another script may have that script's punctuation. */
const strayCharacter = (it: string): string | undefined =>
  /^[‘“„]/.exec(it)?.[0] ?? (/^[ -~]*$/.test(it.replaceAll(strayCharacters, '')) ? firstStrayCharacter(it) : undefined)
export const name = v.pipe(
  text,
  v.nonEmpty('The name is empty.'),
  v.check(
    (it) => strayCharacter(it) === undefined,
    ({ input }) => `The name has ${describeCharacter(strayCharacter(input) ?? '')}. Type it again.`,
  ),
)

/** Two objects, so that the JSON Schema can give each its keys. */
export const [topicConfig, clusterConfig] = [mapping(), mapping()]

export const cluster = entry({ config: clusterConfig })

const topicFields = {
  absent: flag,
  partitions: v.optional(integer(ranges.partitionCount)),
  replicationFactor: v.optional(integer(ranges.replicationFactor)),
  config: v.optional(topicConfig),
}
export const topic = entry(topicFields)

export const queue = entry({
  ...topicFields,
  attempts: v.optional(integer(ranges.attempts)),
  backoff: duration,
  maxBackoff: duration,
  // Files that releases up to 0.8.0 exported have it for the topic setting odradek.share.delivery.delay.ms.
  delay: duration,
  lockDuration: duration,
  keepFinished: duration,
  rateLimit: v.optional(fields({ max: integer(rateLimitRanges.max), per: quantity((it) => readDuration(it, ...rateLimitRanges.perMs)) })),
  jobDelays: onlyTrue,
  deadLetterConfig: v.optional(topicConfig),
})

export const operationNames = aclNames.operation.map((it) => it.toLowerCase().replaceAll('_', '-'))
const letters = (it: string): string => it.toUpperCase().replace(/[-_]/g, '')
export const operation = v.pipe(
  v.string('Expected an operation, such as read.'),
  v.transform((given) => aclNames.operation.find((it) => letters(it) === letters(given)) ?? given),
  v.picklist(aclNames.operation, ({ input }) => `Unknown operation.${choiceAdvice(input, operationNames)}`),
)

export const acl = entry({
  role: v.optional(v.picklist(['producer', 'consumer'], 'Expected producer or consumer.')),
  operations: list(operation),
  topics: list(name),
  queues: list(name),
  groups: list(name),
  transactionalIds: list(name),
  cluster: flag,
  prefixed: flag,
  deny: flag,
  hosts: list(name),
})

const notReference = 'The file must not hold a password. Write either { env: VARIABLE } or { file: path }.'
export const password = v.pipe(
  fields(
    { env: v.optional(v.pipe(v.string(notReference), v.regex(/^[A-Za-z_]\w*$/, notReference))), file: v.optional(text) },
    notReference,
  ),
  v.check((it) => (it.env === undefined) !== (it.file === undefined), notReference),
)

export const user = entry({ absent: flag, password: v.optional(password), acls: v.optional(v.array(acl, 'Expected a list of ACLs.')) })

export const group = entry({ absent: flag, acls: v.optional(v.array(acl, 'Expected a list of ACLs.')) })

/** A null name stands for the default entity. */
export const quota = entry({
  absent: flag,
  user: v.nullish(name),
  clientId: v.nullish(text),
  ip: v.nullish(name),
  producer_byte_rate: v.optional(quantity(readRate)),
  consumer_byte_rate: v.optional(quantity(readRate)),
  request_percentage: positive,
  controller_mutation_rate: positive,
  connection_creation_rate: positive,
})

export const sections = ['cluster', 'topics', 'queues', 'users', 'groups', 'quotas']
/** For editors, for notes, and for anchors as in a Compose file. */
export const ignoredSections = /^(?:\$schema$|description$|x-)/
