// Seeded JSON schemas, values and formatted strings. The vocabulary is small, so that values often reach the constraints.
/** @typedef {import('../../src/base/prng.ts').Prng} Prng */

const names = ['a', 'b', 'c', 'a/b ~#', '__proto__']
const scalars = [null, true, false, 0, 1, 2, 3, -1, 1.5, 0.3, 2 ** 53, '', 'a', 'ab', 'b-1', '😀', '2024-02-29', 'a--b']
const types = ['object', 'array', 'string', 'number', 'integer', 'boolean', 'null']
const drafts = [
  'draft-03/schema#',
  'draft-04/schema#',
  'draft-06/schema#',
  'draft-07/schema#',
  'draft/2019-09/schema',
  'draft/2020-12/schema',
]

/** @template T @param {Prng} random @param {number} max @param {() => T} create */
const some = (random, max, create) => Array.from({ length: random.between(0, max) }, create)
const byName = (random, create, keys = names) => Object.fromEntries(some(random, 3, () => [random.pick(keys), create()]))

/** @param {Prng} random @returns {unknown} */
export function randomValue(random, depth = 3) {
  const kind = depth === 0 ? 0 : random.below(4)
  if (kind === 0) return random.pick(scalars)
  const member = () => randomValue(random, random.below(depth))
  return kind === 1 ? some(random, 4, member) : byName(random, member)
}

/** Valid and nearly valid strings of each format. */
export const formatSamples = {
  date: ['2024-02-29', '1900-02-28'],
  time: ['23:59:60Z', '12:00:00.5+01:30'],
  'date-time': ['2024-02-29T23:59:60Z', '2024-01-01 12:00:00-01:00', '2024-01-01\t12:00:00z'],
  duration: ['P1Y2M3DT4H5M6S', 'P2W'],
  email: ['a.b@ab--c.example', '"a@b"@[IPv6:::1]', 'a@[01.2.3.4]'],
  'idn-email': ['é@é.example'],
  hostname: ['r3---cache.example.com', 'xn--a.b', `${'a'.repeat(62)}.b`, `${'abcdefghi.'.repeat(25)}ab`],
  'idn-hostname': ['é.example'],
  ipv4: ['192.0.2.01'],
  ipv6: ['2001:db8::1', '::ffff:1.2.3.4'],
  uri: [
    'a:b',
    'http://u:p@h:80/a%20b?q#f',
    'a:/b//c',
    'a://[v1.x]',
    'a://[1:2:3:4:5:6:01.2.3.4]',
    'a://[1:2:3::6:7:8]',
    'a://[::1.2.3.4]',
    'a://[1:2:3:4:5:6:7::]',
    'a://[1::4:5:6:7:8]',
  ],
  'uri-reference': ['', '1:a', '//u@h"/a"?"#"', 'a://[::01.2.3.4]:1', '../a%2F'],
  iri: ['a:é'],
  'iri-reference': ['é'],
  'uri-template': ['/a/{b,c:3}{?d*}'],
  url: [
    'http://a-b.c.de:80/e?f',
    'ftp://u:p@é.fr',
    'https://172.15.0.1',
    'http://10.1.2.3',
    'http://169.253.1.254',
    'http://192.167.0.1/',
    'http://126.0.0.1',
  ],
  regex: ['^a[b-c]\\d{2}$', 'a\\Z'],
  uuid: ['00000000-0000-4000-8000-00000000000A'],
  'json-pointer': ['/a~0/b'],
  'json-pointer-uri-fragment': ['#/a%20/~1'],
  'relative-json-pointer': ['10/a', '0#', '0-1/a'],
  unknown: ['a'],
}
const pieces = Array.from('aZfv0124678 \t\n-+._~:/?#@[]%"\\!{|éKſ😀\u00a0').concat('--', '::', '//', '1:', '%4')

/** @param {Prng} random @param {string} format */
export function randomFormatted(random, format) {
  let text = random.pick(formatSamples[format])
  for (let edits = random.below(4); edits > 0; edits -= 1) {
    const at = random.between(0, text.length)
    text = text.slice(0, at) + (random.chance(0.7) ? random.pick(pieces) : '') + text.slice(at + random.below(3))
  }
  return text
}

/** Keywords without subschemas. Some have the notation of another dialect, or are malformed. @param {Prng} random */
function assertions(random) {
  const count = () => random.below(4)
  const counts = ['Length', 'Items', 'Properties', 'Contains'].flatMap((it) => [`min${it}`, `max${it}`])
  return {
    ...Object.fromEntries(counts.map((it) => [it, count])),
    type: () => (random.chance(0.6) ? random.pick(types) : [random.pick(types), ...some(random, 3, () => random.pick(types))]),
    nullable: () => true,
    const: () => randomValue(random, 1),
    enum: () => some(random, 6, () => randomValue(random, 1)),
    required: () => random.chance(0.1) || some(random, 2, () => random.pick(names)),
    dependentRequired: () => byName(random, () => [random.pick(names)]),
    uniqueItems: () => random.chance(0.8),
    minimum: count,
    maximum: count,
    exclusiveMinimum: () => random.pick([true, false, 0, 1]),
    exclusiveMaximum: () => random.pick([true, false, 1, 2]),
    multipleOf: () => random.pick([2, 0.1, 0.5, 0]),
    pattern: () => random.pick(['^a', 'b$', '^.$', '\\Ab\\-\\p{Digit}\\z']),
    format: () => random.pick(Object.keys(formatSamples)),
    $schema: () => `http://json-schema.org/${random.pick(drafts)}`,
    $dynamicAnchor: () => 'node',
    $dynamicRef: () => '#node',
    example: () => ({ $id: 'x', $ref: 'http://' }),
  }
}

/** Each schema uses one of these sets, because keywords interact only if they meet. */
const keywordSets = [
  /./,
  /./,
  /^(?:\$ref|...Of|if|then|else|dependentSchemas|properties|unevaluatedProperties|required)$/,
  /^(?:\$ref|...Of|if|then|else|not|\w*[iI]tems|\w*[cC]ontains)$/,
  /^(?:\$ref|\$recursive\w+|...Of|properties|items|type|unevaluatedProperties)$/,
  /^(?:\$ref|\$recursive\w+|anyOf|additionalProperties|items|maxItems|maxProperties)$/,
]

/** The targets of `$ref`. A schema applies only later ones to the same value, so that validation ends. */
const targets = ['#', '#/$defs/a~1b%20', '#named', 'embedded.json', 'other.json', 'other.json#/definitions/last']

/** @param {Prng} random @returns {import('../../src/schemas/codec.ts').SchemaSource} */
export function randomSchemaSource(random) {
  const keywordSet = random.pick(keywordSets)
  const plain = assertions(random)

  /** @param {number} depth @param {number} firstTarget 0 below a member, where recursion is safe */
  function object(depth, firstTarget) {
    const subschema = (first) => (random.chance(0.25) ? random.chance(0.5) : object(depth - 1, first))
    const same = () => subschema(firstTarget)
    const member = () => subschema(0)
    const branches = () => (random.chance(0.01) ? {} : [same(), ...some(random, 2, same)])
    const closing = () => random.chance(0.3) && member()
    const nested = {
      allOf: branches,
      anyOf: branches,
      oneOf: branches,
      not: same,
      if: same,
      then: same, // oxlint-disable-line unicorn/no-thenable -- a keyword of JSON Schema
      else: same,
      dependentSchemas: () => byName(random, same),
      dependencies: () => byName(random, () => (random.chance(0.5) ? same() : [random.pick(names)])),
      properties: () => byName(random, member, [...names, 'long'.repeat(70)]),
      patternProperties: () => byName(random, member, ['^a', '\\Ab', 'c|_']),
      additionalProperties: member,
      propertyNames: member,
      items: () => (random.chance(0.5) ? member() : some(random, 3, member)),
      prefixItems: () => some(random, 2, member),
      additionalItems: member,
      contains: member,
    }
    const creators = {
      ...plain,
      ...(depth > 0 && { ...nested, unevaluatedProperties: closing, unevaluatedItems: closing }),
      ...(depth <= 0 && { unevaluatedProperties: () => false, unevaluatedItems: () => false }),
      ...(firstTarget === 0 && { $recursiveRef: () => '#' }),
    }
    const keywords = Object.keys(creators).filter((it) => keywordSet.test(it))
    const schema = Object.fromEntries(some(random, 5, () => random.pick(keywords)).map((it) => [it, creators[it]()]))
    if (firstTarget < targets.length && random.chance(0.3))
      schema.$ref = random.chance(0.02) ? 'missing.json' : random.pick(targets.slice(firstTarget))
    return schema
  }

  const target = (at, more) => ({ ...object(2, at + 1), ...(random.chance(0.5) && { $recursiveAnchor: true }), ...more })
  const $defs = { 'a/b ': target(1), named: target(2, { $anchor: 'named' }), embedded: target(3, { $id: 'embedded.json' }) }
  const $schema = random.chance(0.1) ? undefined : `https://json-schema.org/${random.pick([...drafts, ...drafts.slice(-2)])}`
  const other = target(4, {
    $id: random.chance(0.5) ? undefined : 'https://b.example/x',
    definitions: { last: random.chance(0.9) && target(5) },
  })
  const references = [{ name: 'other.json', schema: JSON.stringify(other) }]
  return { type: 'JSON', schema: JSON.stringify(target(0, { $schema, $defs })), references }
}
