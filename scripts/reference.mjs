// npm run reference: generates pages of the manual from the code. With --check it writes nothing, lists the stale pages, and exits with
// status 1 if there are any.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { apiPages } from './lib/api-reference.mjs'
import { chartSettings } from './lib/chart-settings.mjs'
import { commandSections } from './lib/cli-reference.mjs'
import { GENERATED_NOTE } from './lib/manual-rules.mjs'
import { root } from './lib/paths.mjs'
import { privateProtocolPage } from './lib/private-protocol.mjs'
import { resourcesSchema } from './lib/resources-schema.mjs'
import { prepare } from './prepare.mjs'

const check = process.argv.includes('--check')
const builds = process.env.ODRADEK_DIST === undefined && !check
if (builds) prepare()
const dist = resolve(process.env.ODRADEK_DIST ?? join(root, 'dist'))
/** @param {string} path */
const load = (path) => import(pathToFileURL(join(dist, path)).href)
const { apis } = await load('protocol/apis.js')
const { boundAtStart } = await load('config/alter.js')
const { brokerConfigs } = await load('config/broker-configs.js')
const { groupConfigs, topicConfigs } = await load('config/topic-configs.js')
const { clientApis } = await load('testing/injection/rule-spec.js')
const { logEvents } = await load('base/log-events.js')
const { catalogue } = await load('base/metrics/catalogue.js')
const { seriesPerFamilyMax } = await load('base/metrics/writer.js')
const { softwareSeriesMax } = await load('network/server/collect-metrics.js')
const { stages } = await load('broker/pipeline.js')
const { createProgram } = await load('cli/program.js')
const { clusterCommand } = await load('cli/cluster/command.js')

/** @param {number} low @param {number} high */
const range = (low, high) => (low === high ? String(low) : `${low} to ${high}`)

function apisPage() {
  const rows = Object.values(apis)
    .sort((a, b) => a.key - b.key)
    .map((it) => `| ${it.key} | ${it.name} | ${range(it.versionMin, it.versionMax)} | ${it.listeners.join(', ')} |`)
  return `# APIs and versions

${GENERATED_NOTE}

Odradek serves these APIs, in the versions that Apache Kafka 4.4.0 accepts. Clients discover them through ApiVersions. Other APIs are not advertised,
and a request for one closes the connection.

| Key | API | Versions | Listeners |
|---|---|---|---|
${rows.join('\n')}

The keys from 20000 are private APIs for Odradek's nodes and tools. They are advertised only to its own clients.

As in Kafka, Produce is advertised from version 0 for the sake of older librdkafka releases. A request below version 3 closes the connection.

Not supported:

- Delegation tokens. Their APIs respond as in a Kafka that has no secret key for them.
- Client metrics.
`
}

/** @param {{ scope: string, resource: string, usage?: string }} rule */
function usageOf({ scope, resource, usage }) {
  if (scope === 'request') return 'For the whole request.'
  return usage ?? `For each ${resource === 'TransactionalId' ? 'transactional id' : resource.toLowerCase()}.`
}

function authorizationPage() {
  const rows = Object.values(apis).flatMap(({ name, rules, open }) => {
    if (open !== undefined) return [`| ${name} | none | | ${open} |`]
    return Object.values(rules).map((rule, at) => `| ${at === 0 ? name : ''} | ${rule.operation} | ${rule.resource} | ${usageOf(rule)} |`)
  })
  return `# Rights that each API needs

${GENERATED_NOTE}

With an [authorizer](../operations/security.md#acls), a request needs these operations. "Instead" marks an alternative to the row above. A
missing right gives the resource's error, such as \`TOPIC_AUTHORIZATION_FAILED\`. The controller checks forwarded requests against the client's
principal and address.

| API | Operation | Resource | Needed |
|---|---|---|---|
${rows.join('\n')}
`
}

/** Formats a default for a table cell. @param {string | null | undefined} value */
function formatDefault(value) {
  if (value === undefined) return 'required'
  return value === null ? 'not set' : value === '' ? '(empty)' : `\`${value.replaceAll('|', '\\|')}\``
}

/** A key's `mode` is Kafka's. Odradek rejects dynamic updates of a few more keys. @param {{ name: string, mode: string }} key */
const updateMode = (key) => (boundAtStart.has(key.name) ? `read-only (Kafka: ${key.mode})` : key.mode)

/** @param {Map<string, any>} table @param {boolean} withMode */
function configTable(table, withMode) {
  const rows = [...table.values()]
    .filter((it) => it.acted)
    .map((it) => {
      const kafkaNote = it.because === undefined ? '' : ` (Kafka: ${formatDefault(it.kafkaDefault)})`
      return `| \`${it.name}\` | ${it.type} | ${formatDefault(it.default)}${kafkaNote} | ${withMode ? `${updateMode(it)} | ` : ''}${it.doc} |`
    })
  const head = withMode
    ? '| Name | Type | Default | Update mode | Description |\n|---|---|---|---|---|'
    : '| Name | Type | Default | Description |\n|---|---|---|---|'
  return `${head}\n${rows.join('\n')}`
}

/** @param {Map<string, any>} table */
function withoutEffect(table) {
  return [...table.values()]
    .filter((it) => !it.acted && !it.internal)
    .map((it) => `\`${it.name}\``)
    .join(', ')
}

function configurationPage() {
  return `# Configuration

${GENERATED_NOTE}

Keys, types and valid values are Kafka's, except for the keys that start with \`odradek.\`. A few
[defaults differ](compatibility.md#defaults).

- An invalid value in \`server.properties\` prevents start-up, and an unknown key produces a warning. Both give the line number.
- A Kafka key that [has no effect](#accepted-but-ignored) produces one warning.
- A few unsupported security and storage settings [prevent start-up](compatibility.md#settings-that-prevent-start-up), because ignoring them
  would be unsafe.

## Brokers and controllers

Set these keys in \`server.properties\`. The update mode says whether \`odradek config set\` can change a key on a running broker:

- \`read-only\`: a change requires a restart.
- \`cluster-wide\`: the key can be updated dynamically, as a cluster-wide default or for one broker.
- \`per-broker\`: the key can be updated dynamically for one broker.

${configTable(brokerConfigs, true)}

## Topics

Set these keys when you create a topic, or alter them later (\`odradek config set\`, IncrementalAlterConfigs). A change takes effect on each broker as soon as
it receives the metadata update.

${configTable(topicConfigs, false)}

## Groups

Set these keys for one group with \`odradek config set --group\`; the group does not have to exist. The broker's keys that start
with \`group.consumer.\`, \`group.share.\` and \`group.streams.\` give the defaults and bounds.

${configTable(groupConfigs, false)}

## Accepted but ignored

Brokers and controllers: ${withoutEffect(brokerConfigs)}.

Topics: ${withoutEffect(topicConfigs)}.

Groups: ${withoutEffect(groupConfigs) || 'none'}.
`
}

function cliPage() {
  const parts = commandSections(createProgram(join(dist, 'cli', 'main.js')), clusterCommand)
  return `# Command line

${GENERATED_NOTE}

In a source checkout, run \`odradek\` as \`node dist/app/odradek.cjs\` after \`npm run build\`. \`npm start -- …\` runs \`odradek dev …\`.

| Exit status | Meaning |
|---|---|
| 0 | Success |
| 1 | Failure |
| 2 | \`health\`, \`doctor\`, \`migrate check\` or a check of \`node\` found a problem in the cluster |
| 3 | \`backup create\` wrote a backup that lacks something, which it names |
| 64 | Invalid arguments or configuration |
| 70 | A log directory is locked, is not formatted, or belongs to another cluster, another node or a removed broker |
| 71 | A port is in use, or binding it is not permitted |
| 130 | SIGINT or SIGTERM interrupted a command that works on a cluster |

A failing command prints the cause and a remedy to standard error. \`odradek server\` prints them as the last line of its log, on standard output.

| Environment variable | Values |
|---|---|
| \`ODRADEK_LOG_LEVEL\` | \`debug\`, \`info\`, \`warn\`, \`error\` |
| \`ODRADEK_LOG_FORMAT\` | \`text\`, or \`json\` for one object per line |
| \`ODRADEK_RESOURCES\` | With \`server --from-env\`, a file whose missing resources the broker creates at start |

${parts.join('\n')}`
}

function logEventsPage() {
  const sections = Object.entries(logEvents).map(([subject, events]) => {
    const rows = Object.entries(events).map(([id, meaning]) => `| \`${id}\` | ${meaning} |`)
    return `## ${subject}\n\n| Event | Meaning |\n|---|---|\n${rows.join('\n')}\n`
  })
  return `# Log events

${GENERATED_NOTE}

Every log line has an event id: in parentheses at the end of a text line, or in the \`event\` field of a JSON line. Ids are stable across releases,
so base alerts on them. The wording of messages can change.

${sections.join('\n')}`
}

function metricsPage() {
  const sections = catalogue.map(({ title, families }) => {
    const rows = families.map(({ name, type, labels, help }) => `| \`${name}\` | ${type} | ${labels.join(', ')} | ${help} |`)
    return `## ${title}\n\n| Name | Type | Labels | Meaning |\n|---|---|---|---|\n${rows.join('\n')}\n`
  })
  return `# Metrics

${GENERATED_NOTE}

A node with \`odradek.http.listener\` serves these families at \`/metrics\`, in Prometheus's text format. Names that start with \`kafka_\` follow the
JMX exporter's rules, as Strimzi configures them, or kafka_exporter. The exceptions are \`kafka_log_dir_*\` and \`kafka_consumergroup_lag_seconds\`, which
only Odradek has, like the \`odradek_\` families. The response also has Node's usual \`process_*\` and \`nodejs_*\` families.

- Traffic families have a series per topic, and one without \`topic\` for the whole broker. Select one kind with \`{topic=""}\` or \`{topic!=""}\`.
- A topic's series disappear when its last replica leaves the broker. Requests for partitions that are not on the broker count only as request errors.
- Quantiles cover the last one to two minutes. They overstate a duration by at most a quarter, and read 0 below 16 µs or without recent samples.
- Request and connection families cover the broker's listeners, not the controller's. An API other than Produce and Fetch appears with its first request.

## The cardinality guard

A family with more than ${seriesPerFamilyMax} series is left out of \`/metrics\`, except for its broker-wide series. \`odradek_metrics_omitted_series\` then names
it. \`/metrics/detailed\` has no such limit and no process metrics, and \`family\` parameters restrict it:

\`\`\`sh
curl 'http://127.0.0.1:9644/metrics/detailed?family=kafka_log_log_size&family=kafka_log_log_logendoffset'
\`\`\`

Clients choose the names of their software, so each listener reports its ${softwareSeriesMax} most frequent names and versions, and the rest as \`other\`. No series
has a client's id, address or user name.

## Kafka metrics that Odradek does not have

| Metric | Reason |
|---|---|
| \`kafka_network_requestchannel_requestqueuesize\` | There is no request queue: requests wait unread in their sockets. See \`odradek_connections_paused\` and the idle share. |
| \`jvm_*\`, \`java_lang_*\` | There is no JVM. See \`nodejs_*\`. |
| \`…persec\` names of Confluent's rules and Strimzi's Metrics Reporter | The same values are in the \`…_total\` counters. |
| Quota metrics per user and client id | Clients could create any number of series. See \`odradek_throttled_responses_total\` and the \`client-throttled\` log event. |

${sections.join('\n')}`
}

/** The declarations of `odradek/testing` are published alone, so they spell out the names of the API table. */
function testingTypes() {
  const members = [...clientApis.keys()].map((name) => `  | '${name}'\n`).join('')
  return readFileSync(join(root, 'src/testing/types.ts'), 'utf8').replace(/(?<=type KafkaApiName =\n)(?: {2}\| .*\n)+/, members)
}

/** Only the table of the broker's stages is generated. */
function architecturePage() {
  const rows = stages.map((/** @type {Record<string, string>} */ it) => `| ${it.name} | ${it.apis} | ${it.work} |\n`).join('')
  const page = readFileSync(join(root, 'docs/internals/architecture.md'), 'utf8')
  const table = /(?<=\| Stage \| APIs \| Work \|\n\|---\|---\|---\|\n)(?:\|.*\n)*/
  if (!table.test(page)) throw new Error('docs/internals/architecture.md has no table with the columns Stage, APIs and Work')
  return page.replace(table, () => rows)
}

const files = {
  'deploy/helm/odradek/files/settings.yaml': () => chartSettings(load),
  'deploy/resources.schema.json': () => resourcesSchema(load),
  'docs/internals/architecture.md': architecturePage,
  'docs/internals/private-protocol.md': () => privateProtocolPage(join(root, 'src'), load, GENERATED_NOTE),
  'docs/reference/apis.md': apisPage,
  'docs/reference/authorization.md': authorizationPage,
  'docs/reference/configuration.md': configurationPage,
  'docs/reference/cli.md': cliPage,
  'docs/reference/log-events.md': logEventsPage,
  'docs/reference/metrics.md': metricsPage,
  'src/testing/types.ts': testingTypes,
}
let stale = 0

/** @param {string} name @param {() => string | Promise<string>} generate */
async function onStale(name, generate) {
  stale += 1
  if (!check) {
    mkdirSync(dirname(join(root, name)), { recursive: true })
    writeFileSync(join(root, name), await generate())
  }
  process.stdout.write(check ? `${name} is stale: run npm run reference\n` : `wrote ${name}\n`)
}

for (const [name, generate] of Object.entries(files)) {
  const file = join(root, name)
  const text = await generate()
  if (!existsSync(file) || readFileSync(file, 'utf8') !== text) await onStale(name, () => text)
}
// The declarations must include a regenerated src/testing/types.ts.
if (builds) prepare()
for (const { path, isCurrent, generate } of apiPages(dist, GENERATED_NOTE)) {
  if (!isCurrent()) await onStale(path, generate)
}
process.exit(check && stale > 0 ? 1 : 0)
