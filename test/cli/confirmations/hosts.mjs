// The rows for the commands that change hosts, or the directories of a stopped node.
import assert from 'node:assert/strict'
import { appendFileSync, existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { childOf } from '../../../dist/cli/cluster/command.js'
import { runCommand } from '../../../dist/cli/cluster/run.js'
import { addDeployCommand } from '../../../dist/cli/deploy/apply/command.js'
import { World } from '../../../dist/cli/deploy/apply/model-fixture.test.js'
import { addUninstallCommand } from '../../../dist/cli/deploy/uninstall/command.js'
import { formatMetaProperties } from '../../../dist/log/checkpoints.js'
import { corruptFileName } from '../../../dist/log/journal/files.js'
import { requireReplay } from '../../../dist/log/journal/version-guard.js'
import { systemPorts } from '../../../dist/node/system/ports.js'
import { ClusterWorld } from '../../../dist/sim/cluster-world.js'
import { imageOf } from '../../../dist/sim/disk-image.js'
import { installHosts, segment } from '../../node/deploy/scratch-hosts.mjs'
import { buildBatch } from '../../rig/build.mjs'
import { runCli, spawnCli } from '../../rig/cli.mjs'
import { DevProcess, freeDevPort } from '../dev-process.mjs'
import { directory } from './cluster.mjs'
import { dataOf } from './simulated.mjs'

/** Runs a subcommand of `deploy` with `work` as its action, which replaces ssh. `more` are further words of each command. */
function withoutSsh(work, ...more) {
  const declareFor = (name) => (program, terminal) => {
    const deploy = addDeployCommand(program, terminal)
    addUninstallCommand(deploy)
    childOf(deploy, name).action(async (flags) => terminal.exit(await runCommand(terminal, flags, (context) => work(context, flags))))
  }
  return { start: (words, options) => runCli([...words, ...more], { ...options, declare: declareFor(words[1]) }) }
}

/** The model hosts had a retention of one day, and now have 30 days. */
const retainedRecords = (implied) =>
  dataOf([4, 20], async () => {
    const world = Object.assign(new World(), { records: 0 })
    for (const hours of [24, 720]) assert.equal(await world.apply({ set: [`log.retention.hours=${hours}`] }), 'ok', world.output)
    return {
      place: withoutSsh((context, flags) => world.applyIn(context, { ...flags, ...implied }), '--cluster', world.directory),
      add: (count) => void (world.records += count),
      left: () => (world.machines.every((it) => world.retentionHours(it) === 720) ? world.records : 0),
    }
  })

const topicsOnHosts = dataOf([1, 2], async (name, t) => {
  const { clusterId, path, write, uninstallIn } = await installHosts(t)
  let topicCount = 0
  return {
    place: withoutSsh(uninstallIn, '--cluster', path('cluster'), `--cluster-id=${clusterId}`),
    add(count) {
      for (let at = 0; at < count; at++) write(`h2/data/${name}.${++topicCount}-0/${segment}`, 'records')
    },
    left: () => readdirSync(path('h2/data')).filter((it) => it.startsWith(name)).length,
  }
})

/** Runs the real program, which is stopped once its cluster is ready. */
async function startDev(words, { isTTY, input, onOutput }) {
  const ports = ['--port', String(await freeDevPort()), '--http-port', '0', '--no-schema-registry']
  const dev = DevProcess.odradek([...words, '--nodes', '1', ...ports], { terminal: isTTY })
  if (isTTY) input.pipe(dev.child.stdin)
  let isStopping = false
  dev.child.stdout.on('data', () => {
    onOutput(dev.output)
    if (isStopping || !dev.output.includes('Ready in')) return
    isStopping = true
    if (isTTY) dev.press('\u0003')
    else dev.child.kill('SIGTERM')
  })
  return { status: (await dev.ended).code, stdout: '', stderr: dev.output + dev.errors }
}

/** The later records stand for those of another `odradek dev` that is stopped before the reply. */
const earlierRun = dataOf([4, 20], (name) => {
  const log = join(directory, name, 'node-1', 'log', `${name}-0`)
  mkdirSync(log, { recursive: true })
  writeFileSync(join(directory, name, 'cluster.json'), '{"nodes":1}')
  let end = 0
  return {
    place: { start: startDev },
    add(count) {
      appendFileSync(join(log, segment), buildBatch({ baseOffset: end, timestamp: 1 }, Array(count).fill({ value: Buffer.from('x') })))
      end += count
    },
    left: () => (existsSync(join(log, segment)) ? end : 0),
  }
})

function writeImage(path, image) {
  if (Buffer.isBuffer(image)) return writeFileSync(path, image)
  mkdirSync(path)
  for (const [name, entry] of image) writeImage(join(path, name), entry)
}

/** The metadata of the two other voters counts until the survivor has left their quorum. */
const otherVoters = dataOf([2], async (name) => {
  const [data, file] = [join(directory, name), join(directory, `${name}.properties`)]
  const settings = ['process.roles=controller', 'node.id=1', `log.dirs=${data}`, 'controller.listener.names=CONTROLLER']
  writeFileSync(file, [...settings, 'listeners=CONTROLLER://h1:9093', 'controller.quorum.bootstrap.servers=h1:9093'].join('\n'))
  return {
    place: { start: runCli },
    async add(count) {
      const world = new ClusterWorld(count + 1, 1, {}, { quorum: 'kraft' })
      await world.startAll()
      writeImage(data, imageOf(world.node(1).disk, world.node(1).config.metadataLogDir))
    },
    async left() {
      const { stdout, stderr } = await runCli(['recover', 'quorum', '-c', file, '--inspect', '-o', 'json'])
      assert.ok(stdout, stderr)
      return JSON.parse(stdout).quorum === 'static' ? 2 : 0
    },
  }
})

/** The journal can be put back until the command has marked it as lost. */
const missingJournal = dataOf([1], (name) => {
  const [{ disk, entropy }, path] = [systemPorts({ write: () => {} }), join(directory, name)]
  mkdirSync(path)
  writeFileSync(join(path, 'meta.properties'), formatMetaProperties({ clusterId: entropy.uuid(), nodeId: 1, directoryId: entropy.uuid() }))
  return {
    place: { start: (words) => spawnCli(words) },
    add: () => requireReplay(disk, path),
    left: () => Number(!existsSync(join(path, corruptFileName))),
  }
})

const path = join(directory, 'NAME')

export const actions = {
  'deploy a shorter retention': { data: retainedRecords({}), outcome: 'refuses', command: 'deploy run --set log.retention.hours=48' },
  'roll back to a shorter retention': {
    data: retainedRecords({ rollback: true }),
    outcome: 'refuses',
    command: 'deploy rollback',
    flags: ['--yes', '--allow-loss=orders'],
  },
  'uninstall a cluster': { data: topicsOnHosts, outcome: 'refuses', command: 'deploy uninstall' },
  'start a fresh development cluster': { data: earlierRun, outcome: 'refuses', command: `dev --fresh --data ${path}` },
  'recover the quorum': {
    data: otherVoters,
    unchanging: "the command locks the stopped node's directories before it asks",
    command: `recover quorum -c ${path}.properties`,
  },
  'give up a missing journal': {
    data: missingJournal,
    unchanging: 'the node is stopped, and the command asks nothing',
    command: `storage replay-journal ${path}`,
    flags: ['--allow-loss=journal:records'],
  },
}
