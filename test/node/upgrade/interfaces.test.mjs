// @tier integration
// @always upgrades
// The names that users of 0.8.0 can depend on still exist, except the removed ones. command-lines.test.mjs checks the commands and flags.
import assert from 'node:assert/strict'
import { registerHooks } from 'node:module'
import { test } from 'node:test'
import { load } from '../../rig/build.mjs'
import { loadReleased, releases, withoutHistory } from '../../rig/released.mjs'

const version = '0.8.0'
const commit = releases[version]
const entryPoints = ['api', 'client/node', 'kafkajs', 'opentelemetry', 'testing']

// The build of a release lacks its peer dependency.
registerHooks({
  resolve: (specifier, context, next) =>
    next(specifier, specifier === '@opentelemetry/api' ? { ...context, parentURL: import.meta.url } : context),
})

/** Each function lists the names of the build whose modules `from` imports. */
const interfaces = {
  'configuration keys': async (from) => {
    const { brokerConfigs, dynamicOnlyBrokerConfigs } = await from('config/broker-configs.js')
    const { topicConfigs, groupConfigs } = await from('config/topic-configs.js')
    const tables = { broker: [...brokerConfigs, ...dynamicOnlyBrokerConfigs], topic: [...topicConfigs], group: [...groupConfigs] }
    return Object.entries(tables).flatMap(([type, entries]) => entries.map(([name]) => `${type} ${name}`))
  },
  'metrics and labels': async (from) =>
    (await from('base/metrics/catalogue.js')).catalogue
      .flatMap((it) => it.families)
      .flatMap(({ name, type, labels }) => [`${type} ${name}`, ...labels.map((it) => `${name}{${it}}`)]),
  'log events': async (from) => Object.values((await from('base/log-events.js')).logEvents).flatMap(Object.keys),
  'HTTP routes': async (from) =>
    (await from('admin/http/api/routes.js')).apiRoutes.flatMap(({ method, path, query = {} }) =>
      ['', ...Object.keys(query).map((it) => `?${it}`)].map((it) => `${method} ${path}${it}`),
    ),
  exports: async (from) => {
    const namesOf = async (path) => Object.keys(await from(`${path}/index.js`)).map((it) => `${path}: ${it}`)
    return (await Promise.all(entryPoints.map(namesOf))).flat()
  },
}

/** Each has an upgrade step in the changelog. */
const removed = {
  'configuration keys': ['broker odradek.durability.default', 'broker odradek.kafkajs.producer.guard.enable'],
  'metrics and labels': [
    'counter odradek_kafkajs_alias_responses_total',
    'counter odradek_topic_records_past_retention_total',
    'odradek_topic_records_past_retention_total{topic}',
  ],
  'log events': [
    'shutdown-unreplicated',
    'disk-block-size-unknown',
    'records-past-retention',
    'transactions-unavailable',
    'durability-default-stored',
  ],
}

for (const [what, namesOf] of Object.entries(interfaces))
  test(`this build has the ${what} of ${version}`, { skip: withoutHistory(commit) }, async (t) => {
    const released = await namesOf((path) => loadReleased(commit, path))
    const current = new Set(await namesOf(load))
    t.diagnostic(`${released.length} names`)
    assert.notEqual(released.length, 0)
    assert.deepEqual(
      released.filter((it) => !current.has(it)),
      removed[what] ?? [],
    )
  })
