// @tier integration
// @seconds 16
// `odradek server --brokers per-directory` with real processes: host 2 has two disks, and host 1 has the controller.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { cliFor } from '../rig/cli.mjs'
import { runBrokers } from '../rig/plain-server.mjs'
import { consecutivePorts, temporaryDirectory, until } from '../rig/processes.mjs'
import { programs } from '../rig/node.mjs'
import { prepareSlowDisk, slowDisks } from '../system/chaos/slow-disks.mjs'

test('a disk that hangs or is not mounted stops only its own broker', { skip: process.platform !== 'linux' }, async (t) => {
  const cwd = temporaryDirectory('per-directory')
  const [port = 0] = await consecutivePorts(4)
  const [a, b, away] = [join(cwd, 'a'), join(cwd, 'b'), join(cwd, 'away')]
  const cli = cliFor(`127.0.0.1:${port + 1}`)
  const [program = '', ...words] = programs.odradek.server('').slice(0, -2)
  const storage = (...more) => execFileSync(program, [...words, 'storage', ...more], { cwd, encoding: 'utf8' })
  for (const id of [1, 2]) {
    const properties = [
      `node.id=${id}`,
      `process.roles=${id === 1 ? 'broker,controller' : 'broker'}`,
      `listeners=PLAINTEXT://127.0.0.1:${port + id}${id === 1 ? `,CONTROLLER://127.0.0.1:${port}` : ''}`,
      `controller.quorum.voters=1@127.0.0.1:${port}`,
      'controller.listener.names=CONTROLLER',
      `log.dirs=${id === 1 ? join(cwd, 'data') : [a, b].join()}`,
      'odradek.server.port.step=1',
    ]
    writeFileSync(join(cwd, `${id}.properties`), properties.join('\n'))
    storage('format', '-t', 'disks', '-c', `${id}.properties`)
  }
  /** @type {any} */
  const machine = { id: 2, dataDir: cwd, environment: {} }
  prepareSlowDisk(machine)
  // In any other mode, --from-env formats empty directories.
  const start = (...more) =>
    runBrokers(t, ['2.properties', '--from-env', '--brokers', 'per-directory', ...more], { cwd, env: machine.environment })
  const isr = async (topic) => (await cli.json(`topic describe ${topic}`)).partitions[0].isr.toSorted().join()
  const produce = (topic, value) => cli.ok(`produce ${topic}`, { input: `${value}\n` })

  let host = start()
  await Promise.all([runBrokers(t, ['1.properties'], { cwd }).started(), host.logs('(brokers-started)')])
  assert.match((await cli.run('topic create both --replica-assignment 2:1002')).stderr, /host/)
  await cli.ok('topic create hung --replica-assignment 1:2')
  await cli.ok('topic create sound --replica-assignment 1002')
  await produce('hung', 'before')
  // The watchdog starts at its first tick after a topic exists.
  await sleep(1000)

  const heal = slowDisks([machine], { pathPart: `${a}/`, writeMs: 600_000, fsyncMs: 600_000 })
  await Promise.all([produce('hung', 'during'), produce('sound', 'one')])
  await until('the hung broker leaves the ISR', async () => (await isr('hung')) === '1')
  await produce('sound', 'two')
  await host.logs(`Log directory ${a} of broker 2 hangs`)
  const stopped = host.stop()
  await host.logs('[broker 1002] Shutdown completed')
  process.kill(host.pidOf(2), 'SIGKILL')
  await Promise.all([stopped, heal()])

  // Reading a FIFO blocks, so any process that looks at the first disk hangs.
  renameSync(a, away)
  mkdirSync(a)
  execFileSync('mkfifo', [join(a, 'meta.properties')])
  host = start()
  await host.logs('Node 1002 started')
  assert.match(await cli.ok('consume sound --from start --max-records 2'), /one[^]*two/)
  rmSync(a, { recursive: true })
  process.kill(host.pidOf(2), 'SIGKILL')
  await host.logs(`${a} is not formatted`)
  assert.ok(!existsSync(a))
  renameSync(away, a)
  await host.logs('(brokers-started)')
  await until('the broker rejoins the ISR', async () => (await isr('hung')) === '1,2')
  assert.match(await cli.ok('consume hung --from start --max-records 2'), /before[^]*during/)
  assert.equal(await host.stop(), 0)

  assert.match(storage('replay-journal', '-c', '2.properties'), /node\.1002 needs no replay/)
  for (const paths of [[b, a], [a]]) assert.equal(await start('--override', `log.dirs=${paths.join()}`).exited, 64)
})
