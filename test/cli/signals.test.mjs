// @tier integration
// @seconds 20
// Signals, closed terminals and npx, for `odradek server` and `odradek dev` as real processes.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { onPath } from '../rig/peers.mjs'
import { temporaryDirectory, until } from '../rig/processes.mjs'
import { ask } from '../rig/wire.mjs'
import { DevProcess, freeDevPort, main, processesOf } from './dev-process.mjs'

const skip = (process.platform !== 'linux' || onPath('script') === undefined) && 'needs Linux and script(1) (Debian: bsdutils)'
/** Several times the interval at which a process looks for its launcher. */
const launcherNoticedMs = 700

/**
 * A project with `odradek` installed, and a one-node command to run in it.
 * @param {import('node:test').TestContext} t @param {'server' | 'dev'} command
 */
async function project(t, command) {
  const directory = temporaryDirectory('signals')
  const port = await freeDevPort()
  const bin = join(directory, 'node_modules', '.bin')
  mkdirSync(bin, { recursive: true })
  writeFileSync(join(directory, 'package.json'), '{}')
  writeFileSync(join(bin, 'odradek'), `#!/bin/sh\nexec "${process.execPath}" "${main}" "$@"\n`, { mode: 0o755 })
  const data = join(directory, 'data')
  const properties = `${data}.properties`
  if (command === 'server') {
    const lines = [
      'process.roles=broker,controller',
      'node.id=1',
      `controller.quorum.voters=1@127.0.0.1:${port + 1_000}`,
      `listeners=PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${port + 1_000}`,
      'controller.listener.names=CONTROLLER',
      `log.dirs=${data}`,
    ]
    writeFileSync(properties, lines.join('\n'))
    execFileSync(process.execPath, [main, 'storage', 'format', '-t', 'signals', '-c', properties])
  }
  t.after(() => {
    for (const { pid } of processesOf(data)) process.kill(pid, 'SIGKILL')
  })
  const read = (/** @type {string} */ path) => (existsSync(path) ? readFileSync(path, 'utf8') : '')
  return {
    directory,
    data,
    line: command === 'server' ? `odradek server ${properties}` : `odradek dev --nodes 1 --port ${port} --data ${data}`,
    ready: command === 'server' ? /node-started/ : /Ready in/,
    /** @param {string} line */
    run: (line, terminal = false) =>
      new DevProcess(['sh', '-c', `cd ${directory} && ${line}`], {
        terminal,
        env: { PATH: `${bin}:${process.env.PATH}`, npm_config_update_notifier: 'false', npm_config_offline: 'true' },
      }),
    /** @param {string} name */
    file: (name) => read(join(directory, name)),
    nodeLog: () => read(join(data, 'node-1', 'server.log')),
    pid: () => processesOf(data).find((it) => it.command.includes(`${main} ${command}`))?.pid ?? assert.fail(`no odradek ${command}`),
    gone: () => until('no process is left', () => processesOf(data).length === 0),
    /** @param {string} name */
    async createTopic(name) {
      const { topics } = await ask(port, 'createTopics', 7, {
        topics: [{ name, numPartitions: 1, replicationFactor: 1 }],
        timeoutMs: 20_000,
      })
      assert.equal(topics[0].errorCode, 0)
    },
  }
}

for (const command of /** @type {const} */ (['server', 'dev'])) {
  describe(`odradek ${command}`, { skip, concurrency: 2 }, () => {
    for (const launcher of ['nohup', 'nohup npx']) {
      test(`started with ${launcher}, it survives a closed terminal`, async (t) => {
        const it = await project(t, command)
        const terminal = it.run(`exec ${launcher} ${it.line}`, true)
        await until('it is ready', () => it.ready.test(it.file('nohup.out')), { timeoutMs: 60_000 })
        terminal.child.kill('SIGKILL')
        await until('the hangup has arrived', () => /ignoring SIGHUP/i.test(it.file('nohup.out')))
        if (launcher !== 'nohup') await sleep(launcherNoticedMs)
        await it.createTopic('after-hangup')
        assert.doesNotMatch(it.file('nohup.out'), /node-stopping|stopping all nodes/)
        process.kill(it.pid(), 'SIGTERM')
        await it.gone()
        assert.match(it.file('nohup.out') + it.nodeLog(), /Shutdown completed/)
      })
    }

    test('in the foreground, a closed terminal shuts it down cleanly', async (t) => {
      const it = await project(t, command)
      const terminal = it.run(`exec ${it.line} 2> errors`, true)
      await terminal.waitForOutput(it.ready)
      terminal.child.kill('SIGKILL')
      await it.gone()
      assert.equal(it.file('errors'), '')
      assert.notEqual(it.file(command === 'server' ? 'data/.kafka_cleanshutdown' : 'data/node-1/log/.kafka_cleanshutdown'), '')
    })

    test('SIGTERM to npx leaves nothing running', async (t) => {
      const it = await project(t, command)
      const npx = it.run(`exec npx ${it.line}`)
      await npx.waitForOutput(it.ready)
      npx.child.kill('SIGTERM')
      await it.gone()
      await npx.ended
      assert.match(npx.output + it.nodeLog(), /Shutdown completed/)
    })

    test('with its output pipe closed and two signals at once, it shuts down cleanly', async (t) => {
      const it = await project(t, command)
      const run = it.run(`exec ${it.line}`)
      await run.waitForOutput(it.ready)
      run.child.stdout?.destroy()
      run.child.kill('SIGHUP')
      await it.createTopic('after-epipe')
      // Stopped meanwhile, the process gets both at once however loaded the machine is.
      for (const signal of /** @type {const} */ (['SIGSTOP', 'SIGTERM', 'SIGINT', 'SIGCONT'])) run.child.kill(signal)
      assert.deepEqual(await run.ended, { code: 0, signal: null })
      if (command === 'dev') assert.match(it.nodeLog(), /Shutdown completed/)
    })
  })
}

test('a server that an npm script puts in the background outlives npm', { skip }, async (t) => {
  const it = await project(t, 'server')
  const up = `${it.line} > out 2>&1 & until grep -qs node-started out; do sleep 0.1; done`
  writeFileSync(join(it.directory, 'package.json'), JSON.stringify({ scripts: { up } }))
  assert.equal((await it.run('exec npm run up').ended).code, 0)
  await sleep(launcherNoticedMs)
  await it.createTopic('detached')
  assert.doesNotMatch(it.file('out'), /node-stopping/)
  process.kill(it.pid(), 'SIGTERM')
  await it.gone()
})

test('a later second signal ends a shutdown that hangs', { skip }, async (t) => {
  const it = await project(t, 'dev')
  const dev = it.run(`exec ${it.line}`)
  await dev.waitForOutput(it.ready)
  for (const { pid } of processesOf(join(it.data, 'node-1'))) process.kill(pid, 'SIGSTOP')
  dev.child.kill('SIGTERM')
  await dev.waitForOutput(/stopping all nodes/)
  // Well before the 30 s after which `dev` kills its nodes anyway.
  await until('it has exited', () => dev.hasEnded || !dev.child.kill('SIGTERM'), { timeoutMs: 20_000, everyMs: 100 })
  await it.gone()
})
