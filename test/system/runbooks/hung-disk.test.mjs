// @tier integration
// @seconds 15
// Real nodes, one of which blocks in a write to a log directory (decision 0073).
import assert from 'node:assert/strict'
import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { cliFor } from '../../rig/cli.mjs'
import { temporaryDirectory, until } from '../../rig/cluster.mjs'
import { Deployment, shared } from './deployment.mjs'
import { runbook } from './runbook.mjs'

/** A write below HUNG_DIRECTORY blocks while the file `hang` is there, and then takes effect. */
const injectedHang = `
  import fs from 'node:fs'
  import { syncBuiltinESMExports } from 'node:module'
  const { writevSync } = fs
  const directory = fs.realpathSync(process.env.HUNG_DIRECTORY)
  fs.writevSync = (fd, ...rest) => {
    while (fs.existsSync(directory + '/hang') && fs.readlinkSync('/proc/self/fd/' + fd).startsWith(directory))
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
    return writevSync(fd, ...rest)
  }
  syncBuiltinESMExports()`

const disks = temporaryDirectory('hung-directory')
const hung = join(disks, 'second')
const twoDirectories = shared(() =>
  Deployment.start({
    properties: { 'odradek.broker.stall.exclusion.max.ms': 0 },
    perNode: async () => [{ 'log.dirs': `${join(disks, 'first')},${hung}` }],
    prepare: (node) => {
      if (node.id !== 1) return
      node.flags = ['--import', `data:text/javascript,${encodeURIComponent(injectedHang)}`]
      node.environment = { HUNG_DIRECTORY: hung, ODRADEK_LOG_LEVEL: 'debug' }
    },
  }),
)

runbook(
  'A hung disk',
  twoDirectories,
  async (book, { cluster }) => {
    const victim = cluster.node(1)
    const cli = cliFor(`127.0.0.1:${cluster.node(2).port}`)
    const findings = async () => JSON.parse((await cli.run('health -o json')).stdout).problems.filter((it) => it.kind === 'directory-hung')
    const secondsOf = (finding) => Number(/for (\d+) s/.exec(finding?.message)?.[1])

    await cli.ok('topic create t --replica-assignment 1:2:3,1:2:3')
    await cluster.waitInSync('t')
    await until('the watchdog runs', () => victim.logTail(1e6).includes('watchdog-started'))
    const replica = await until('the directory has a replica', () => readdirSync(hung).find((it) => it.startsWith('t-')))
    const partition = Number(replica.slice('t-'.length))
    const produce = (input) => cli.ok(`produce t --partition ${partition}`, { input })
    await produce('before\n')

    writeFileSync(join(hung, 'hang'), '')
    await produce('blocked\n')
    await produce('during\n')
    const named = `Log directory ${hung} of broker 1 hangs`
    await until('the log names the directory', () => victim.logTail(1e6).includes(named))
    await until('health reports a growing duration', async () => secondsOf((await findings())[0]) >= 4)
    assert.deepEqual(
      (await findings()).map((it) => [it.nodes, it.message.split(':')[0]]),
      [[[1], named]],
    )
    await book.run('health', { via: cluster.node(2), status: 2 })
    await book.run('quorum status', { via: cluster.node(2) })

    rmSync(join(hung, 'hang'))
    await cluster.waitInSync('t')
    await until('health no longer reports it', async () => (await findings()).length === 0)
    await until('broker 1 leads again', async () => {
      await cluster.ask('electLeaders', 2, { electionType: 0, topicPartitions: null, timeoutMs: 10_000 })
      return (await cluster.partitions('t')).every((it) => it.leader === 1)
    })
    assert.equal(await cli.ok(`consume t --partition ${partition} --to-end`), 'before\nblocked\nduring\n')
  },
  { skip: process.platform !== 'linux' },
)
