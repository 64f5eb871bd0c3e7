// Changes to schemas. A row has a name, the old and the new schema, and the strictest level that allows the change: BACKWARD if the new
// schema reads the old data, FORWARD for the reverse. Where Apicurio 2.6.13 differs, its level and the explanation follow.

const because = (reason) => (level) => ({ level, reason })
const decimals = because('Apicurio ignores logical types. Another scale changes each value, and a lower precision cannot hold it.')
const removals = because(
  'Apicurio refuses to remove a service, a reservation, or a field or value that is not reserved. The data stays readable.',
)
const fieldNames = because('Apicurio ties each name to its number. Names are not in the data.')
const fieldTypes = because('Apicurio refuses another type, label or spelling of a type, even if the encoding is the same.')
const messageNames = because('Apicurio ignores packages and empty messages. Deserializers find a class by the full name of its message.')
const oneofs = because('Apicurio ignores oneofs. The reader loses one field if the writer sets both.')
const formats = because('Apicurio treats format as a constraint. It is an annotation here.')
const keywords = because('Apicurio compares keyword by keyword, and misses that other keywords allow the same values.')
const patterns = because('Apicurio has the reverse verdict. Only the new schema allows {"s_b":""}.')
const overlaps = because('Apicurio accepts the new branch, although 1 then matches two branches and is invalid.')
const newDrafts = because('Apicurio cannot compare schemas of draft 2020-12.')

const field = (name, type, more) => ({ name, type, ...more })
const record = (fields, more) => ({ type: 'record', name: 'R', fields, ...more })
const holding = (type) => record([field('a', type)])
const symbols = (letters, more) => ({ type: 'enum', name: 'E', symbols: letters.split(''), ...more })
const fixed = (size, more) => ({ type: 'fixed', name: 'F', size, ...more })
const decimal = (precision, scale) => holding({ type: 'bytes', logicalType: 'decimal', precision, scale })
const time = (unit) => holding({ type: 'long', logicalType: `timestamp-${unit}` })
const a = field('a', 'int')
const next = field('next', ['null', 'R'])
const inner = (...fields) => record(fields, { name: 'Inner' })

const avro = [
  ['add a doc', record([a]), record([a], { doc: 'text' }), 'FULL'],
  ['add a field', record([a]), record([a, field('b', 'int')]), 'FORWARD'],
  ['add a field with a default', record([a]), record([a, field('b', 'int', { default: 1 })]), 'FULL'],
  ['add a nullable field', record([a]), record([a, field('b', ['null', 'int'], { default: null })]), 'FULL'],
  ['add a nullable field without a default', record([a]), record([a, field('b', ['null', 'int'])]), 'FORWARD'],
  ['add a field with a record as its default', record([]), record([field('b', inner(a), { default: { a: 1 } })]), 'FULL'],
  ['change a default', record([{ ...a, default: 1 }]), record([{ ...a, default: 2 }]), 'FULL'],
  ['reorder fields', record([a, next]), record([next, a]), 'FULL'],
  ['rename a field', record([a]), record([field('b', 'int')]), 'NONE'],
  ['rename a field with an alias', record([a]), record([field('b', 'int', { aliases: ['a'] })]), 'BACKWARD'],
  ['alias a field of another type', record([a]), record([field('b', 'string', { aliases: ['a'], default: '' })]), 'NONE'],
  ['rename a record', record([a]), record([a], { name: 'S' }), 'NONE'],
  ['rename a record with an alias', record([a], { name: 'x.R' }), record([a], { name: 'x.S', aliases: ['R'] }), 'BACKWARD'],
  ['alias in another namespace', record([a], { name: 'x.R' }), record([a], { name: 'y.S', aliases: ['R'] }), 'NONE'],
  ['change the namespace', record([a], { namespace: 'x' }), record([a], { namespace: 'y' }), 'FULL'],
  ['int to long', holding('int'), holding('long'), 'BACKWARD'],
  ['int to double', holding('int'), holding('double'), 'BACKWARD'],
  ['long to float', holding('long'), holding('float'), 'BACKWARD'],
  ['float to double', holding('float'), holding('double'), 'BACKWARD'],
  ['string to bytes', holding('string'), holding('bytes'), 'FULL'],
  ['int to string', holding('int'), holding('string'), 'NONE'],
  ['boolean to int', holding('boolean'), holding('int'), 'NONE'],
  ['allow null', holding('int'), holding(['null', 'int']), 'BACKWARD'],
  ['reorder a union', holding(['int', 'null']), holding(['null', 'int']), 'FULL'],
  ['extend a union', holding(['null', 'int']), holding(['null', 'int', 'string']), 'BACKWARD'],
  ['promote in a union', holding(['null', 'int']), holding(['null', 'long']), 'BACKWARD'],
  ['collapse a union', holding(['int', 'long']), holding('long'), 'FULL'],
  ['add a field in a union', holding(['null', inner()]), holding(['null', inner(a)]), 'FORWARD'],
  ['add a symbol', symbols('AB'), symbols('ABC'), 'BACKWARD'],
  ['add a symbol to an enum with a default', symbols('AB', { default: 'A' }), symbols('ABC', { default: 'A' }), 'FULL'],
  ['reorder symbols', symbols('AB'), symbols('BA'), 'FULL'],
  ['rename an enum with an alias', symbols('AB'), symbols('AB', { name: 'G', aliases: ['E'] }), 'BACKWARD'],
  ['enum to string', holding(symbols('AB')), holding('string'), 'NONE'],
  ['resize a fixed', fixed(4), fixed(8), 'NONE'],
  ['rename a fixed', fixed(4), fixed(4, { name: 'G' }), 'NONE'],
  ['fixed to bytes', holding(fixed(4)), holding('bytes'), 'NONE'],
  ['promote items', { type: 'array', items: 'int' }, { type: 'array', items: 'long' }, 'BACKWARD'],
  ['promote values', { type: 'map', values: 'int' }, { type: 'map', values: 'long' }, 'BACKWARD'],
  ['array to map', { type: 'array', items: 'int' }, { type: 'map', values: 'int' }, 'NONE'],
  ['promote in a recursive record', record([next, a]), record([next, field('a', 'long')]), 'BACKWARD'],
  ['add a logical type', holding('long'), time('millis'), 'FULL'],
  ['change the unit of a timestamp', time('millis'), time('micros'), 'FULL'],
  ['raise the precision', decimal(8, 2), decimal(10, 2), 'BACKWARD', decimals('FULL')],
  ['change the scale', decimal(8, 2), decimal(8, 3), 'NONE', decimals('FULL')],
]

const proto3 = (body, rest = '') => `syntax = "proto3";\n${rest}\nmessage M { ${body} }`
const proto2 = (body) => `syntax = "proto2";\nmessage M { optional int32 z = 9; ${body} }`
const typed = (type) => proto3(`${type} a = 1; message A {} message B {} enum E { Z = 0; }`)
const [one, two] = ['int32 a = 1;', 'int32 b = 2;']
const wellKnown = (name) => proto3(`google.protobuf.${name} a = 1;`, `import "google/protobuf/${name.toLowerCase()}.proto";`)

const protobuf = [
  ['add a field', proto3(one), proto3(one + two), 'FULL', removals('BACKWARD')],
  ['remove and reserve a field', proto3(one + two), proto3(`${one} reserved 2; reserved "b";`), 'FULL', removals('NONE')],
  ['rename a field', proto3(one), proto3('int32 b = 1;'), 'FULL', fieldNames('NONE')],
  ['renumber a field', proto3(one), proto3('int32 a = 2;'), 'FULL', fieldNames('NONE')],
  ['reorder fields', proto3(one + two), proto3(two + one), 'FULL'],
  ['add options', proto3(one), proto3('int32 a = 1 [deprecated = true];', 'option java_package = "x";'), 'FULL'],
  ['int32 to int64', typed('int32'), typed('int64'), 'FULL', fieldTypes('NONE')],
  ['uint64 to bool', typed('uint64'), typed('bool'), 'FULL', fieldTypes('NONE')],
  ['sint32 to sint64', typed('sint32'), typed('sint64'), 'FULL', fieldTypes('NONE')],
  ['fixed32 to sfixed32', typed('fixed32'), typed('sfixed32'), 'FULL', fieldTypes('NONE')],
  ['string to bytes', typed('string'), typed('bytes'), 'FULL', fieldTypes('NONE')],
  ['enum to int32', typed('E'), typed('int32'), 'FULL', fieldTypes('NONE')],
  ['int32 to sint32', typed('int32'), typed('sint32'), 'NONE'],
  ['int32 to string', typed('int32'), typed('string'), 'NONE'],
  ['fixed32 to fixed64', typed('fixed32'), typed('fixed64'), 'NONE'],
  ['float to double', typed('float'), typed('double'), 'NONE'],
  ['message to bytes', typed('A'), typed('bytes'), 'NONE'],
  ['message to enum', typed('A'), typed('E'), 'NONE'],
  ['use another message', typed('A'), typed('B'), 'NONE'],
  ['use another imported message', wellKnown('Timestamp'), wellKnown('Duration'), 'NONE'],
  ['qualify a type name', typed('A'), typed('.M.A'), 'FULL', fieldTypes('NONE')],
  ['repeat a string', typed('string'), typed('repeated string'), 'FULL', fieldTypes('NONE')],
  ['repeat a message', typed('A'), typed('repeated A'), 'FULL', fieldTypes('NONE')],
  ['repeat a number', typed('int32'), typed('repeated int32'), 'NONE'],
  ['add the label optional', typed('int32'), typed('optional int32'), 'FULL', fieldTypes('NONE')],
  ['widen the values of a map', typed('map<string, int32>'), typed('map<string, int64>'), 'FULL', fieldTypes('NONE')],
  ['change the values of a map', typed('map<string, int32>'), typed('map<string, string>'), 'NONE'],
  ['change the keys of a map', typed('map<string, A>'), typed('map<int32, A>'), 'NONE'],
  ['add a map', proto3(one), proto3(`${one} map<string, M> m = 2;`), 'FULL', removals('BACKWARD')],
  ['change the package', proto3(one, 'package x;'), proto3(one, 'package y;'), 'NONE', messageNames('FULL')],
  ['add a message', proto3(one), proto3(one, 'message N {}'), 'BACKWARD', messageNames('FULL')],
  ['add a nested message', proto3(one), proto3(`${one} message N { ${one} }`), 'BACKWARD'],
  ['reorder messages', proto3(one, 'message N {}'), `${proto3(one)} message N {}`, 'FULL'],
  ['change a nested message', proto3(`message N { ${one} }`), proto3('message N { string a = 1; }'), 'NONE'],
  ['add an enum value', proto3('enum E { Z = 0; }'), proto3('enum E { Z = 0; Y = 1; }'), 'FULL', removals('BACKWARD')],
  ['add a service', proto3(one), proto3(one, 'service S { rpc Get(M) returns (M); }'), 'FULL', removals('BACKWARD')],
  ['extend a oneof', proto3(`oneof o { ${one} }`), proto3(`oneof o { ${one + two} }`), 'BACKWARD'],
  ['rename a oneof', proto3(`oneof o { ${one + two} }`), proto3(`oneof p { ${one + two} }`), 'FULL'],
  ['move a field to a new oneof', proto3(one), proto3(`oneof o { ${one} }`), 'FULL'],
  ['move two fields to a new oneof', proto3(one + two), proto3(`oneof o { ${one + two} }`), 'FORWARD', oneofs('FULL')],
  ['move a field to an existing oneof', proto3(`oneof o { ${one} } ${two}`), proto3(`oneof o { ${one + two} }`), 'NONE', oneofs('FULL')],
  ['add a required field', proto2(''), proto2(`required ${one}`), 'NONE'],
  ['required to optional', proto2(`required ${one}`), proto2(`optional ${one}`), 'BACKWARD', fieldTypes('NONE')],
]

const string = (more) => ({ type: 'string', ...more })
const number = (more) => ({ type: 'number', ...more })
const integer = (more) => ({ type: 'integer', ...more })
const array = (items, more) => ({ type: 'array', items, ...more })
const open = (properties, more) => ({ type: 'object', properties, ...more })
const closed = (properties, more) => open(properties, { additionalProperties: false, ...more })
const s = string()
const tagged = (tag) => open({ tag: { const: tag } }, { required: ['tag'] })
const event = (name) => open({ [name]: s }, { required: [name] })
const referring = (name, type) => open({ a: { $ref: `#/definitions/${name}` } }, { definitions: { [name]: type } })
const tree = (value) => closed({ value, children: array({ $ref: '#' }) })
const draft4 = { $schema: 'http://json-schema.org/draft-04/schema#' }
const draft2020 = { $schema: 'https://json-schema.org/draft/2020-12/schema' }
const unless = (required) => open({}, { if: tagged('a'), else: { required } })
const sealed = (properties) => ({ ...draft2020, allOf: [open({ a: s }), open(properties)], unevaluatedProperties: false })

const json = [
  ['add annotations', s, string({ title: 'T', description: 'D', examples: ['a'] }), 'FULL'],
  ['change a default', string({ default: 'a' }), string({ default: 'b' }), 'FULL'],
  ['add a format', s, string({ format: 'email' }), 'FULL', formats('FORWARD')],
  ['integer to number', integer(), number(), 'BACKWARD'],
  ['string to number', s, number(), 'NONE'],
  ['allow null', s, { type: ['string', 'null'] }, 'BACKWARD', keywords('NONE')],
  ['allow anything', s, {}, 'BACKWARD'],
  ['types to anyOf', { type: ['string', 'null'] }, { anyOf: [{ type: 'null' }, s] }, 'FULL'],
  ['raise maxLength', string({ maxLength: 5 }), string({ maxLength: 9 }), 'BACKWARD'],
  ['add minLength', s, string({ minLength: 1 }), 'FORWARD'],
  ['add a pattern', s, string({ pattern: '^a' }), 'FORWARD'],
  ['change a pattern', string({ pattern: '^a' }), string({ pattern: '^b' }), 'NONE'],
  ['lower minimum', number({ minimum: 5 }), number({ minimum: 0.5 }), 'BACKWARD'],
  ['exclude the maximum', number({ maximum: 5 }), number({ exclusiveMaximum: 5 }), 'FORWARD'],
  [
    'exclude the maximum in draft 4',
    number({ ...draft4, maximum: 5 }),
    number({ ...draft4, maximum: 5, exclusiveMaximum: true }),
    'FORWARD',
  ],
  ['respell a limit of integers', integer({ exclusiveMinimum: 0 }), integer({ minimum: 1 }), 'FULL', keywords('FORWARD')],
  ['divide multipleOf', number({ multipleOf: 0.3 }), number({ multipleOf: 0.1 }), 'BACKWARD'],
  ['change multipleOf', number({ multipleOf: 2 }), number({ multipleOf: 3 }), 'NONE'],
  ['extend an enum', { enum: ['a'] }, { enum: ['b', 'a'] }, 'BACKWARD'],
  ['change a const', { const: 1 }, { const: 2 }, 'NONE'],
  ['enum to string', string({ enum: ['a', 'b'] }), s, 'BACKWARD'],
  ['enum to consts', { enum: ['a', 'b'] }, { anyOf: [{ const: 'a' }, { const: 'b' }] }, 'FULL', keywords('NONE')],
  ['add a property to a closed model', closed({ a: s }), closed({ a: s, b: s }), 'BACKWARD'],
  ['add a property to an open model', open({ a: s }), open({ a: s, b: s }), 'FORWARD'],
  ['add an unrestricted property', open({ a: s }), open({ a: s, b: {} }), 'FULL', keywords('FORWARD')],
  ['add a required property', closed({ a: s }), closed({ a: s, b: s }, { required: ['b'] }), 'NONE'],
  ['declare an additional property', open({}, { additionalProperties: s }), open({ a: s }, { additionalProperties: s }), 'FULL'],
  ['require a property', open({ a: s }), open({ a: s }, { required: ['a'] }), 'FORWARD'],
  ['open a model', closed({ a: s }), open({ a: s }), 'BACKWARD'],
  ['widen a nested property', open({ a: open({ b: integer() }) }), open({ a: open({ b: number() }) }), 'BACKWARD'],
  ['widen additionalProperties', open({}, { additionalProperties: integer() }), open({}, { additionalProperties: number() }), 'BACKWARD'],
  ['property to pattern', closed({ s_a: s }), closed({}, { patternProperties: { '^s_': s } }), 'BACKWARD', patterns('FORWARD')],
  ['add propertyNames', open({}), open({}, { propertyNames: { maxLength: 3 } }), 'FORWARD'],
  ['add maxProperties', open({}), open({}, { maxProperties: 3 }), 'FORWARD'],
  ['extend a dependency', open({}, { dependencies: { a: ['b'] } }), open({}, { dependencies: { a: ['b', 'c'] } }), 'FORWARD'],
  ['widen items', array(integer()), array(number()), 'BACKWARD'],
  ['add minItems', array(s), array(s, { minItems: 1 }), 'FORWARD'],
  ['add uniqueItems', array(s), array(s, { uniqueItems: true }), 'FORWARD'],
  ['widen contains', array({}, { contains: integer() }), array({}, { contains: number() }), 'BACKWARD'],
  ['extend an open tuple', array([s]), array([s, s]), 'FORWARD'],
  ['extend a closed tuple', array([s], { additionalItems: false }), array([s, s], { additionalItems: false }), 'BACKWARD'],
  ['extend anyOf', { anyOf: [s, number()] }, { anyOf: [s, number(), array(s)] }, 'BACKWARD'],
  ['extend a tagged oneOf', { oneOf: ['a', 'b'].map(tagged) }, { oneOf: ['a', 'b', 'c'].map(tagged) }, 'BACKWARD'],
  ['extend a oneOf of open objects', { oneOf: ['a', 'b'].map(event) }, { oneOf: ['a', 'b', 'c'].map(event) }, 'BACKWARD'],
  ['add an overlapping branch to oneOf', { oneOf: [s, integer()] }, { oneOf: [s, integer(), number()] }, 'NONE', overlaps('BACKWARD')],
  ['oneOf to anyOf', { oneOf: [integer(), number()] }, { anyOf: [integer(), number()] }, 'BACKWARD'],
  ['extend allOf', { allOf: [open({ a: s })] }, { allOf: [open({ a: s }), open({ b: s })] }, 'FORWARD'],
  ['merge allOf', { allOf: [open({ a: s }), open({ b: s })] }, open({ a: s, b: s }), 'FULL', keywords('NONE')],
  ['narrow not', { not: number() }, { not: integer() }, 'BACKWARD'],
  ['relax else', unless(['a', 'b']), unless(['a']), 'BACKWARD'],
  ['rename a definition', referring('A', s), referring('B', s), 'FULL'],
  ['widen a definition', referring('A', integer()), referring('A', number()), 'BACKWARD'],
  ['widen a recursive schema', tree(integer()), tree(number()), 'BACKWARD'],
  [
    'widen prefixItems',
    { ...draft2020, prefixItems: [integer()] },
    { ...draft2020, prefixItems: [number()] },
    'BACKWARD',
    newDrafts('ERROR'),
  ],
  ['add a property under unevaluatedProperties', sealed({}), sealed({ b: s }), 'BACKWARD', newDrafts('ERROR')],
]

const texts = {
  AVRO: (schema) => JSON.stringify(schema),
  PROTOBUF: (schema) => schema,
  JSON: (schema) => JSON.stringify({ $schema: 'http://json-schema.org/draft-07/schema#', ...schema }),
}

export const pairs = Object.entries({ AVRO: avro, PROTOBUF: protobuf, JSON: json }).flatMap(([type, rows]) =>
  rows.map(([name, before, after, level, apicurio]) => {
    const [older, newer] = [before, after].map((it) => ({ type, schema: texts[type](it), references: [] }))
    return { name: `${type}: ${name}`, older, newer, level, apicurio }
  }),
)

/** `canRead(reader, writer)` may be asynchronous. */
export async function levelOf({ older, newer }, canRead) {
  const levels = (await canRead(newer, older)) ? ['FULL', 'BACKWARD'] : ['FORWARD', 'NONE']
  return levels[(await canRead(older, newer)) ? 0 : 1]
}
