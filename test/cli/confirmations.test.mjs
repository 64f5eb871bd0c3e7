// @tier integration
// @seconds 60
// @always lost records
// Takes each destructive action through each interface that offers it. More data arrives between the preview and the confirmation, which
// must not cover it. Each command also runs without a terminal. confirmations/table.mjs has the actions.
import assert from 'node:assert/strict'
import { PassThrough } from 'node:stream'
import { after, describe, test } from 'node:test'
import { apiRoutes } from '../../dist/admin/http/api/routes.js'
import { createProgram } from '../../dist/cli/program.js'
import { startBrowser, withoutChromium } from '../rig/browser.mjs'
import { admin, api, cli, httpUrl, stopCluster } from './confirmations/cluster.mjs'
import { actions, defaultCounts, harmlessCommands, harmlessRoutes } from './confirmations/table.mjs'
import { deadJobs, queue, topic } from './confirmations/topics.mjs'

const browser = withoutChromium ? undefined : await startBrowser()
after(() => Promise.all([browser?.stop(), stopCluster()]))

/** Runs the action's command with further flags. Each step runs while a question is open, which is then accepted. */
async function runCommand({ data, command }, name, { flags = [], steps }) {
  const { start = cli.run, wait = (work) => work } = data.placeOf?.(name) ?? {}
  const words = [command, ...flags].join(' ').replaceAll('NAME', name).split(' ')
  const input = new PassThrough()
  let question = Promise.withResolvers()
  const onOutput = (text) => text.endsWith('[y/N] ') && question.resolve(text)
  const running = start(words, { isTTY: steps !== undefined, input, onOutput })
  for (;;) {
    const event = await wait(Promise.race([running, question.promise]))
    if (typeof event !== 'string') return event
    question = Promise.withResolvers()
    try {
      assert.ok(steps.length > 0, `Unexpected question: ${event}`)
      await steps.shift()()
    } catch (error) {
      // A command with an open question would keep the process alive.
      input.write('n\n')
      await wait(running)
      throw error
    }
    input.write('y\n')
  }
}

const converse = (action, name, ...steps) => runCommand(action, name, { steps })

async function assertDone(action, name) {
  const { status, stderr } = await runCommand(action, name, { flags: action.flags ?? ['--yes'] })
  assert.equal(status, 0, stderr)
}

/**
 * Each interface previews, calls `change`, and confirms. If the action is refused, it calls `onRefused`, and then accepts the new count.
 * `entry` names the field of an action that it needs.
 */
const interfaces = {
  'a terminal': {
    entry: 'command',
    async run(action, name, { change, onRefused }) {
      const { refusal, outcome } = action
      const { status, stderr } = await converse(action, name, change, ...(refusal === undefined ? [onRefused] : []))
      if (refusal === undefined) return assert.equal(status, 0, stderr)
      assert.match(stderr, refusal)
      assert.notEqual(status, 0)
      if (outcome === 'keeps') return
      await onRefused()
      await assertDone(action, name)
    },
  },
  'the HTTP API': {
    entry: 'route',
    async run({ route: { id, path, body = {}, bodyFrom } }, name, { change, onRefused }) {
      const { method } = apiRoutes.find((it) => it.id === id)
      const send = (query, fields) => api.request(method, `${path.replaceAll('NAME', name)}?${query}`, { ...body, ...fields })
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
    async run({ method }, name, { change, onRefused }) {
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
    async run({ page: { path, steps, confirm } }, name, { change, onRefused }, t) {
      const page = await browser.open(t, httpUrl + path.replace('NAME', name))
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

const countsOf = (data) => data.counts ?? defaultCounts

/** Returns the name of a new resource with the counted data. */
async function prepare(t, data) {
  const name = `r${++resourceCount}`
  await data.create(name, t)
  t.after(() => data.reset?.(name))
  const [counted] = countsOf(data)
  if (counted > 0) await data.add(name, counted)
  return name
}

async function assertScriptNeedsFlags(t, action) {
  const { data, flags = ['--yes'], outcome, refusal } = action
  const [counted, later] = countsOf(data)
  const name = await prepare(t, data)
  const assertRefused = async (given, pattern) => {
    const { status, stdout, stderr } = await runCommand(action, name, { flags: given })
    assert.match(`${status} ${stdout}${stderr}`, pattern)
    assert.equal(await data.left(name), counted || later)
  }
  if (counted === 0) await data.add(name, later)
  if (outcome === 'keeps') return assertRefused(flags, new RegExp(`^1 [^]*${refusal.source}`))
  if (flags.join() === '--yes') await assertRefused([], /^64 [^]*pass --yes/)
  else for (const at of flags.keys()) await assertRefused(flags.slice(0, at), /^[1-9][^]*(--yes|--allow-loss|allowLoss)/)
  await assertDone(action, name)
  assert.equal(await data.left(name), 0)
}

for (const [title, action] of Object.entries(actions))
  describe(title, () => {
    const { data, outcome } = action
    const [counted, later] = countsOf(data)
    const offered = Object.entries(interfaces).filter(([, it]) => it.entry in action && action.unchanging === undefined)
    for (const [place, { skip, run }] of offered)
      test(`${title} in ${place} ${outcome === 'refuses' ? 'needs another confirmation' : 'spares later data'}`, { skip }, async (t) => {
        const name = await prepare(t, data)
        const seen = []
        const observe = async () => void seen.push(await data.left(name))
        await run(action, name, { change: () => data.add(name, later), onRefused: observe }, t)
        await observe()
        assert.deepEqual(seen, outcome === 'refuses' ? [counted + later, 0] : [later])
      })
    if ('command' in action) test(`${title} without a terminal`, (t) => assertScriptNeedsFlags(t, action))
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
      await data.add(name, defaultCounts[0])
    }
    const { bound } = await method(name, { dryRun: true })
    assert.match((await converse({ data, command }, name, recreate)).stderr, /may have been created again/, command)
    await assert.rejects(method(name, { bound }), { code: 'INCONSISTENT_TOPIC_ID' }, command)
    await assert.rejects(method(name, { bound: '' }), { code: 'INVALID_ARGUMENT' }, command)
    assert.equal(await data.left(name), defaultCounts[0], command)
  }
})

test('every command that asks or accepts a loss has a row, or is listed as harmless', () => {
  const leavesOf = (command, path) =>
    command.commands.length === 0 ? [{ path, command }] : command.commands.flatMap((it) => leavesOf(it, `${path} ${it.name()}`.trim()))
  const hasRow = ({ path }) => Object.values(actions).some((it) => `${it.command} `.startsWith(`${path} `))
  const withoutRow = leavesOf(createProgram(''), '').filter((it) => !hasRow(it))
  const taking = (flag) => withoutRow.filter(({ command }) => command.options.some((it) => it.long === flag)).map((it) => it.path)
  assert.deepEqual(taking('--allow-loss'), [])
  assert.deepEqual(taking('--yes').sort(), harmlessCommands.toSorted())
})

test('every route that deletes or counts a loss has a row, or is listed as harmless', () => {
  const withoutRow = apiRoutes.filter(({ id }) => !Object.values(actions).some((it) => it.route?.id === id))
  const idsOf = (isChosen) => withoutRow.filter(isChosen).map((it) => it.id)
  assert.deepEqual(
    idsOf(({ impact }) => ['loss', 'bound'].some((it) => it in (impact?.entries ?? {}))),
    [],
  )
  assert.deepEqual(idsOf((it) => it.method === 'DELETE').sort(), harmlessRoutes.toSorted())
})
