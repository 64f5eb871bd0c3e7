// @tier integration
// @seconds 20
// @always lost records
// Takes each destructive action through each interface that offers it. The preview counts 4 records, and 20 more arrive before the
// confirmation, which must spare them. Each command also runs without a terminal.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { after, before, describe, test } from 'node:test'
import { apiRoutes } from '../../dist/admin/http/api/routes.js'
import { connectAdmin } from '../../dist/api/index.js'
import { createProgram } from '../../dist/cli/program.js'
import { connect } from '../../dist/client/node/index.js'
import { apiOf } from '../rig/api.mjs'
import { startBrowser, withoutChromium } from '../rig/browser.mjs'
import { cliFor } from '../rig/cli.mjs'
import { startCluster } from '../rig/cluster.mjs'

const [countedRecords, laterRecords] = [4, 20]
const directory = mkdtempSync(join(tmpdir(), 'odradek-confirmations-'))
let cluster, cli, api, admin, client, browser

before(async () => {
  cluster = await startCluster({ kind: 'odradek', nodes: 1, security: 'plaintext', http: true })
  const bootstrapServers = `127.0.0.1:${cluster.nodes[0].port}`
  cli = cliFor(bootstrapServers)
  api = apiOf(cluster.nodes[0].httpUrl)
  admin = await connectAdmin({ bootstrapServers })
  client = await connect({ bootstrapServers })
  if (!withoutChromium) browser = await startBrowser()
})
after(async () => {
  await Promise.all([browser?.stop(), admin?.close(), client?.close()])
  await cluster?.stop()
  rmSync(directory, { recursive: true })
})

const times = (length, recordOf) => Array.from({ length }, recordOf)
const produce = (name, count) => cli.ok(`produce ${name}`, { input: 'x\n'.repeat(count) })
const exists = async (name) => (await admin.listTopics()).some((it) => it.name === name)

async function stored(name) {
  if (!(await exists(name))) return 0
  const [{ startOffset, endOffset }] = (await admin.describeTopic(name)).partitions
  return endOffset - startOffset
}

// The data of an action: `create` makes it empty, `add` writes to it, and `left` counts the records that the action has spared.
const topic = { create: (name) => admin.createTopic(name, { partitions: 1 }), add: produce, left: stored }
const queue = { create: (name) => admin.createQueue(name, { partitions: 1 }), add: produce, left: stored }

let deadOffset = 0
const deadJobs = {
  ...queue,
  add(name, count) {
    const headersOf = (offset) =>
      Object.fromEntries(
        Object.entries({ topic: name, group: name, partition: 0, offset }).map(([key, value]) => [`__dlq.errors.${key}`, String(value)]),
      )
    return client.send(
      `dlq.${name}`,
      times(count, () => ({ value: 'dead', headers: headersOf(deadOffset++) })),
    )
  },
  left: async (name) => (await admin.listDeadJobs(name)).jobs.length,
}

const replacedTopic = {
  ...topic,
  async create(name) {
    await topic.create(name)
    await admin.deleteTopic(name)
    await topic.create(name)
  },
}

/** Retention deletes in the background, so the records count as lost once the topic has the shorter retention. */
const retainedTopic = (config) => ({
  ...topic,
  create: (name) => admin.createTopic(name, { partitions: 1, config }),
  async left(name) {
    const [{ value }] = await cli.json(`config describe --topic ${name} retention.ms`)
    return value === String(config['retention.ms'] ?? 604_800_000) ? stored(name) : 0
  },
})
const ownRetention = retainedTopic({ 'retention.ms': 2_592_000_000 })
const defaultRetention = { ...retainedTopic({}), reset: () => cli.ok('config delete --cluster log.retention.ms') }

/** The group has the topic's name. A reset that skips a record loses it for the group. */
const group = {
  ...topic,
  async create(name) {
    await topic.create(name)
    await admin.resetOffsets(name, { to: 'start', topics: [name] })
  },
  left: async (name) => ((await admin.listGroups()).some((it) => it.groupId === name) ? (await admin.describeGroup(name)).lag : 0),
}

const producers = new Map()
/** The producer has the topic's name as its transactional id. */
const transaction = {
  async create(name) {
    await topic.create(name)
    const [opened, ended] = [Promise.withResolvers(), Promise.withResolvers()]
    const work = ({ send }) => {
      opened.resolve(send)
      return ended.promise
    }
    const outcome = client.transaction(work, { id: name }).catch((error) => opened.reject(error))
    producers.set(name, { send: await opened.promise, end: () => (ended.reject(new Error('The test has ended.')), outcome) })
  },
  async add(name, count) {
    for (let at = 0; at < count; at++) await producers.get(name).send(name, { value: 'x' })
  },
  left: async (name) => (await cli.json(`cluster transaction abort ${name} --dry-run`)).loss?.records ?? 0,
  reset: (name) => producers.get(name).end(),
}

function deletionFile(name) {
  writeFileSync(join(directory, `${name}.json`), JSON.stringify({ topics: { [name]: { absent: true } } }))
  return join(directory, `${name}.json`)
}

const shorten = (name) => ({ set: [{ name, value: '1d' }] })
const editing = (name) => [`Edit ${name}`, { label: 'Value', text: '1d' }, 'Review']

/**
 * `outcome` is 'spares' if the action takes only the counted records, and 'refuses' if it takes none after the count has risen.
 * NAME stands for the resource. An interface without an entry does not offer the action.
 */
const actions = {
  'discard all dead jobs': {
    data: deadJobs,
    outcome: 'spares',
    command: 'queue discard NAME --all',
    route: { id: 'discardDeadJobs', path: '/queues/NAME/discard', body: { all: true } },
    method: (name, options) => admin.discardDeadJobs(name, 'all', options),
    page: { path: '/queues/NAME?state=dead', steps: ['Discard all'], confirm: 'Discard the jobs' },
  },
  'discard matching dead jobs': {
    data: deadJobs,
    outcome: 'spares',
    command: 'queue discard NAME --match dead',
    route: { id: 'discardDeadJobs', path: '/queues/NAME/discard', body: { match: 'dead' } },
    method: (name, options) => admin.discardDeadJobs(name, { match: 'dead' }, options),
  },
  'retry all dead jobs': {
    data: deadJobs,
    outcome: 'spares',
    route: { id: 'retryQueue', path: '/queues/NAME/retry', body: { all: true } },
    page: { path: '/queues/NAME?state=dead', steps: ['Retry all'], confirm: 'Retry the jobs' },
  },
  'purge a queue': {
    data: queue,
    outcome: 'spares',
    command: 'queue purge NAME',
    route: { id: 'purgeQueue', path: '/queues/NAME/purge' },
    method: (name, options) => admin.purgeQueue(name, options),
    page: { path: '/queues/NAME', steps: ['Purge'], confirm: 'Purge the queue' },
  },
  'delete a queue': {
    data: queue,
    outcome: 'refuses',
    command: 'queue delete NAME',
    route: { id: 'deleteQueue', path: '/queues/NAME' },
    method: (name, options) => admin.deleteQueue(name, options),
  },
  'empty a topic': {
    data: topic,
    outcome: 'spares',
    command: 'topic delete-records NAME --before end',
    route: { id: 'emptyTopic', path: '/topics/NAME/empty', bodyFrom: ({ topicId, endOffsets }) => ({ topicId, endOffsets }) },
    page: { path: '/topics/NAME', steps: ['Empty'], confirm: 'Delete the records' },
  },
  'delete a topic': {
    data: topic,
    outcome: 'refuses',
    command: 'topic delete NAME',
    route: { id: 'deleteTopic', path: '/topics/NAME' },
    method: (name, options) => admin.deleteTopic(name, options),
    page: { path: '/topics/NAME', steps: ['Delete'], confirm: 'Delete topic' },
  },
  'purge a topic': { data: topic, outcome: 'refuses', command: 'topic delete NAME --purge' },
  'replace a topic': {
    data: replacedTopic,
    outcome: 'refuses',
    command: 'topic restore NAME --replace',
    route: { id: 'restoreTopic', path: '/deleted-topics/NAME/restore', body: { replace: true } },
    page: { path: '/topics?deleted=true', steps: ['Restore NAME', { label: '--replace' }, 'Review'], confirm: 'Restore topic' },
  },
  "shorten a topic's retention": {
    data: ownRetention,
    outcome: 'refuses',
    command: 'config set --topic NAME retention.ms=1d',
    route: { id: 'alterTopicConfigs', path: '/topics/NAME/configs', body: shorten('retention.ms') },
    method: (name, options) => admin.alterTopicConfig(name, { 'retention.ms': '1d' }, options),
    page: { path: '/topics/NAME/configuration', steps: editing('retention.ms'), confirm: 'Apply change' },
  },
  'alter a topic': { data: ownRetention, outcome: 'refuses', command: 'topic alter NAME -c retention.ms=1d' },
  "delete a topic's longer retention": { data: ownRetention, outcome: 'refuses', command: 'config delete --topic NAME retention.ms' },
  'shorten the default retention': {
    data: defaultRetention,
    outcome: 'refuses',
    command: 'config set --cluster log.retention.ms=1d',
    route: { id: 'alterBrokerConfigs', path: '/broker-configs', body: { broker: null, ...shorten('log.retention.ms') } },
    page: { path: '/settings?search=log.retention', steps: editing('log.retention.ms'), confirm: 'Apply change' },
  },
  'reset a group to the end': {
    data: group,
    outcome: 'spares',
    command: 'group reset NAME --to end',
    route: { id: 'resetGroupOffsets', path: '/groups/NAME/reset', body: { to: 'end' }, bodyFrom: ({ changes }) => ({ bound: changes }) },
    method: (name, options) => admin.resetOffsets(name, { to: 'end', ...options }),
    page: { path: '/groups/NAME', steps: ['Reset offsets', { label: 'Move to', option: 'end' }, 'Review'], confirm: 'Reset offsets' },
  },
  'abort a transaction': { data: transaction, outcome: 'refuses', command: 'cluster transaction abort NAME' },
}

/** Their questions show no count, so they run only without a terminal. */
const uncountedCommands = {
  'delete a group': { data: group, command: 'group delete NAME' },
  "delete a group's offsets": { data: group, command: 'group delete NAME --topic NAME' },
}

/** They need a second site, a remote store, hosts or a failed broker. The tests of those subjects run them. */
const otherCommands = `dev, deploy run, deploy rollback, deploy uninstall, kubernetes apply, node join, cluster leader elect,
  cluster set-aside discard, mirror update, mirror resume, mirror failover, mirror promote, mirror failback, tiering discard,
  tiering restore, recover quorum, recover metadata, storage replay-journal`.split(/,\s+/)

/** Each step runs when a question appears, and returns the reply. */
function converse(words, ...steps) {
  const input = new PassThrough()
  const onOutput = (text) => text.endsWith('[y/N] ') && void Promise.resolve(steps.shift()?.()).then((it) => input.write(`${it}\n`))
  return cli.run(words, { isTTY: true, input, onOutput })
}

/**
 * Each interface previews, calls `change`, and confirms. If the action is refused, it calls `onRefused`, and then accepts the new count.
 * `entry` names the field of an action that it needs.
 */
const interfaces = {
  'a terminal': {
    entry: 'command',
    async run(command, name, { change, onRefused }) {
      const agreeAfter = (step) => () => step().then(() => 'y')
      const { status, stderr } = await converse(command.replaceAll('NAME', name), agreeAfter(change), agreeAfter(onRefused))
      assert.equal(status, 0, stderr)
    },
  },
  'the HTTP API': {
    entry: 'route',
    async run({ id, path, body = {}, bodyFrom }, name, { change, onRefused }) {
      const { method } = apiRoutes.find((it) => it.id === id)
      const send = (query, fields) => api.request(method, `${path.replace('NAME', name)}?${query}`, { ...body, ...fields })
      const confirm = ({ body: preview }) => (bodyFrom ? send('', bodyFrom(preview)) : send(`bound=${preview.bound}`))
      const preview = await send('dryRun=true')
      await change()
      const first = await confirm(preview)
      if (first.status === 200) return
      assert.equal(first.body.code, 'POLICY_VIOLATION', first.body.message)
      await onRefused()
      assert.equal((await confirm(await send('dryRun=true'))).status, 200)
    },
  },
  'the Node API': {
    entry: 'method',
    async run(method, name, { change, onRefused }) {
      const confirm = (preview) => method(name, { bound: Array.isArray(preview) ? preview : preview.bound })
      const preview = await method(name, { dryRun: true })
      await change()
      await confirm(preview).catch(async (error) => {
        assert.equal(error.code, 'POLICY_VIOLATION', error.message)
        await onRefused()
        await confirm(await method(name, { dryRun: true }))
      })
    },
  },
  'the console': {
    entry: 'page',
    skip: withoutChromium,
    async run({ path, steps, confirm }, name, { change, onRefused }, t) {
      const page = await browser.open(t, cluster.nodes[0].httpUrl + path.replace('NAME', name))
      const dialog = page.getByRole('dialog').last()
      const press = (label) =>
        page
          .getByRole('button', { name: label.replace('NAME', name), exact: true })
          .last()
          .click()
      for (const step of steps) {
        if (typeof step === 'string') await press(step)
        else if (step.text !== undefined) await dialog.getByLabel(step.label).fill(step.text)
        else if (step.option !== undefined) await dialog.getByLabel(step.label).selectOption(step.option)
        else await dialog.getByLabel(step.label).check()
      }
      const submit = async () => {
        if ((await dialog.getByLabel('to confirm').count()) > 0) await dialog.getByLabel('to confirm').fill(name)
        const [response] = await Promise.all([page.waitForResponse((it) => it.request().method() !== 'GET'), press(confirm)])
        return response.ok()
      }
      await dialog.getByText('Equivalent command').waitFor()
      await change()
      if (await submit()) return
      await dialog.getByText('If you confirm again').waitFor()
      await onRefused()
      assert.ok(await submit())
    },
  },
}

let resourceCount = 0

async function prepare(t, data) {
  const name = `r${++resourceCount}`
  await data.create(name)
  t.after(() => data.reset?.(name))
  await data.add(name, countedRecords)
  return name
}

async function assertScriptNeedsFlag(t, { data, command }) {
  const name = await prepare(t, data)
  const words = command.replaceAll('NAME', name)
  const { status, stderr } = await cli.run(words)
  assert.deepEqual([status, /pass --yes/.test(stderr), await data.left(name)], [64, true, countedRecords], stderr)
  await cli.ok(`${words} --yes`)
  assert.equal(await data.left(name), 0)
}

for (const [title, action] of Object.entries(actions))
  describe(title, () => {
    const { data, outcome } = action
    for (const [place, { entry, skip, run }] of Object.entries(interfaces).filter(([, it]) => it.entry in action))
      test(`${title} in ${place} ${outcome === 'spares' ? 'spares later records' : 'asks again'}`, { skip }, async (t) => {
        const name = await prepare(t, data)
        const seen = []
        const observe = async () => void seen.push(await data.left(name))
        await run(action[entry], name, { change: () => data.add(name, laterRecords), onRefused: observe }, t)
        await observe()
        assert.deepEqual(seen, outcome === 'spares' ? [laterRecords] : [countedRecords + laterRecords, 0])
      })
    if ('command' in action) test(`${title} without a terminal needs a flag`, (t) => assertScriptNeedsFlag(t, action))
  })

for (const [title, action] of Object.entries(uncountedCommands))
  test(`${title} without a terminal needs a flag`, (t) => assertScriptNeedsFlag(t, action))

test('a resource file deletes only the records that it is allowed to, even if its plan showed none', async () => {
  await topic.create('declared')
  const words = ['apply', '-f', deletionFile('declared')]
  const late = await converse(words, () => produce('declared', laterRecords).then(() => 'y'))
  assert.deepEqual([late.status, (await cli.run([...words, '--yes'])).status], [1, 1])
  await assert.rejects(admin.apply(deletionFile('declared')), { code: 'POLICY_VIOLATION' })
  assert.equal(await stored('declared'), laterRecords)
  await cli.ok([...words, '--yes', '--allow-loss=declared'])
  assert.equal(await exists('declared'), false)
})

test('a confirmation does not cover a resource that was created again', async (t) => {
  const removals = new Map([
    [topic, (name) => admin.deleteTopic(name)],
    [queue, (name) => admin.deleteQueue(name)],
    [deadJobs, (name) => admin.deleteQueue(name)],
  ])
  for (const { data, method, command } of Object.values(actions).filter((it) => removals.has(it.data) && 'method' in it)) {
    const name = await prepare(t, data)
    const recreate = async () => {
      await removals.get(data)(name)
      await data.create(name)
      await data.add(name, countedRecords)
      return 'y'
    }
    const { bound } = await method(name, { dryRun: true })
    assert.match((await converse(command.replace('NAME', name), recreate)).stderr, /may have been created again/, command)
    await assert.rejects(method(name, { bound }), { code: 'INCONSISTENT_TOPIC_ID' }, command)
    await assert.rejects(method(name, { bound: '' }), { code: 'INVALID_ARGUMENT' }, command)
    assert.equal(await data.left(name), countedRecords, command)
  }
})

test('every command and route that can lose records is listed', () => {
  const leavesOf = (command, path) =>
    command.commands.length === 0 ? [{ path, command }] : command.commands.flatMap((it) => leavesOf(it, `${path} ${it.name()}`.trim()))
  const losing = leavesOf(createProgram(''), '').filter(({ command }) => command.options.some((it) => it.long === '--allow-loss'))
  const isListed = (path) =>
    ['apply', ...otherCommands].includes(path) || Object.values(actions).some((it) => it.command?.startsWith(`${path} `))
  assert.deepEqual(
    losing.map((it) => it.path).filter((it) => !isListed(it)),
    [],
  )
  const routes = apiRoutes.filter((it) => it.impact?.entries?.loss !== undefined).map((it) => it.id)
  assert.deepEqual(
    routes.filter((id) => !Object.values(actions).some((it) => it.route?.id === id)),
    [],
  )
})
