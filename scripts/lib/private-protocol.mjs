// Generates docs/internals/private-protocol.md from the catalogue in src/protocol/private-protocol.ts, the schemas and the API table.
import { readdirSync, readFileSync } from 'node:fs'
import { join, sep } from 'node:path'

/** @typedef {(path: string) => Promise<any>} Load Imports a compiled module by its path below src/. */

/** The product's source files by their path below `src`. @param {string} src @returns {[path: string, text: string][]} */
export function productSources(src) {
  return readdirSync(src, { recursive: true, encoding: 'utf8' })
    .map((path) => path.replaceAll(sep, '/'))
    .filter((path) => path.endsWith('.ts') && !path.endsWith('.test.ts') && !path.startsWith('sim/'))
    .map((path) => [path, readFileSync(join(src, path), 'utf8')])
}

/** The schemas that the modules with private fields export, by name. @param {string} src @param {Load} load */
export async function fieldSchemas(src, load) {
  const schemas = new Map()
  for (const [path, text] of productSources(src)) {
    if (!/new (?:Private|Tagged)Field\(|(?:private|bundled)Tags\.\w/.test(text)) continue
    for (const value of Object.values(await load(path.replace(/\.ts$/, '.js')))) {
      const schema = value?.schema ?? value
      if (schema?.validVersions !== undefined) schemas.set(schema.name, schema)
    }
  }
  return schemas
}

/** @param {Record<string, any>} fields @returns {string} */
function layoutOf(fields) {
  const members = Object.entries(fields).map(([name, { shape, options }]) => {
    const element = shape.fields === undefined ? (shape.type ?? shape.element) : layoutOf(shape.fields)
    const type = shape.kind === 'array' || shape.kind === 'structs' ? `[]${element}` : element
    return `${name}: ${type}${options.nullable === undefined ? '' : '?'}${options.tag === undefined ? '' : ` (tag ${options.tag})`}`
  })
  return `{${members.join(', ')}}`
}

/** @param {{ rules: Record<string, any>, open?: string }} api */
function rightsOf({ rules, open }) {
  const rights = Object.values(rules).map((it) => `${it.operation} on ${it.resource}${it.scope === 'request' ? '' : ' (in some cases)'}`)
  return open ?? [...new Set(rights)].join(', ')
}

/** @param {string[]} head @param {unknown[][]} rows */
function table(head, rows) {
  return [`| ${head.join(' | ')} |`, `|${'---|'.repeat(head.length)}`, ...rows.map((row) => `| ${row.join(' | ')} |`)].join('\n')
}

/** Throws if an API has no description, or a field has no schema. @param {string} src @param {Load} load @param {string} generatedNote */
export async function privateProtocolPage(src, load, generatedNote) {
  const { apis, isKafkaApi } = await load('protocol/apis.js')
  const { privateApis, privateFields, privateNumberMin } = await load('protocol/private-protocol.js')
  const { privateTags } = await load('protocol/private-tags.js')
  const schemas = await fieldSchemas(src, load)
  const ownApis = Object.values(apis)
    .filter((it) => !isKafkaApi(it.key))
    .sort((a, b) => a.key - b.key)
  const fields = Object.entries(privateFields)
    .map(([name, it]) => [name, { ...it, tag: privateTags[name] }])
    .sort(([, a], [, b]) => a.tag - b.tag)

  const apiRows = ownApis.map((api) => {
    const described = privateApis[api.name]
    if (described === undefined) throw new Error(`Describe the API ${api.name} in src/protocol/private-protocol.ts`)
    return [api.key, api.name, described.sender, api.listeners.join(', '), rightsOf(api), described.meaning]
  })
  const fieldRows = fields.map(([name, { tag, messages, sender, meaning, raw }]) => {
    if (raw === undefined && !schemas.has(name)) throw new Error(`Export the private field ${name} from its module`)
    return [tag, name, messages.join(', '), sender, meaning, raw ?? `\`${layoutOf(schemas.get(name).fields)}\``]
  })
  const operationRows = [apis.describeLogDirs, apis.alterReplicaLogDirs].flatMap((api) =>
    fields
      .filter(([, it]) => it.operation !== undefined && it.messages.includes(api.request.name))
      .map(([name, it]) => [api.name, `${name} (${it.tag})`, it.meaning, api.rules.cluster.operation, it.operation]),
  )
  const layoutRows = ownApis.map((api) => [api.name, `\`${layoutOf(api.request.fields)}\``, `\`${layoutOf(api.response.fields)}\``])

  return `# Private protocol

${generatedNote}

Odradek adds ${ownApis.length} APIs and ${fields.length} tagged fields to [Kafka's protocol](../reference/apis.md). Its nodes and tools use them; applications need none.
Kafka skips the tagged fields that it does not know. ApiVersions lists the private APIs only to Odradek's own clients.

"Sender" names the part of Odradek that sends a message or writes a record. A *tool* is the command line, the console or the Node API, and a
*node* is a broker or a controller. The name grants nothing: with an authorizer, any principal that has the
[rights for the request](../reference/authorization.md) may send it, with its private fields.

## Add to the protocol

- **Give each new operation its own API.** It then has its own access rules, metrics and entry in ApiVersions. Use a tagged field only to add
  data to what a message already does, because a node that skips the field still executes the request.
- **Take the highest number in the table below, plus one.** Private numbers start at ${privateNumberMin}, far above Kafka's. API keys and tags
  are counted separately. An API key is an int16, so it ends at 32767.
- Describe the addition in \`src/protocol/private-protocol.ts\`, put a field's tag in \`private-tags.ts\` (or \`bundled-tags.ts\`, if the client uses it), and pin its number in \`test/protocol/private-protocol.test.mjs\`.
- Never change or reuse a number, even after its last use is removed. Older nodes and stored records still have it.

## APIs

${table(['Key', 'API', 'Sender', 'Listeners', 'Rights', 'Meaning'], apiRows)}

## Operations inside Kafka's APIs

A request with one of these fields does something other than Kafka's operation, or more. They remain, because release 0.8.0 sends them.

${table(['API', 'Field', 'Operation', 'Right on the cluster', 'Further rights'], operationRows)}

## Tagged fields

A value in braces is a struct in Kafka's flexible encoding. \`[]\` marks an array, and \`?\` a nullable value. Tag ${privateTags.CommittedOffset} has two
meanings, which never meet in one message.

${table(['Tag', 'Field', 'Messages', 'Sender', 'Meaning', 'Type'], fieldRows)}

## Messages of the private APIs

${table(['API', 'Request', 'Response'], layoutRows)}
`
}
