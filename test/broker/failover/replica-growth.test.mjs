// @tier integration
// @always lost records
// @seconds 15
// A cluster of real processes without settings grows from one broker to three.
import assert from 'node:assert/strict'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { cliFor } from '../../rig/cli.mjs'
import { runBrokers } from '../../rig/plain-server.mjs'
import { consecutivePorts, temporaryDirectory, until } from '../../rig/processes.mjs'

test("the records and offsets of a cluster's first broker survive its disk after two others have joined", async (t) => {
  const cwd = temporaryDirectory('growth')
  const [port = 0] = await consecutivePorts(5)
  const start = async (id) => {
    const properties = [
      `node.id=${id}`,
      `process.roles=${id === 1 ? 'broker,controller' : 'broker'}`,
      `listeners=PLAINTEXT://127.0.0.1:${port + id}${id === 1 ? `,CONTROLLER://127.0.0.1:${port}` : ''}`,
      `controller.quorum.voters=1@127.0.0.1:${port}`,
      'controller.listener.names=CONTROLLER',
      `log.dirs=${join(cwd, `data${id}`)}`,
      `metadata.log.dir=${join(cwd, `metadata${id}`)}`,
      'offsets.topic.num.partitions=3',
    ]
    writeFileSync(join(cwd, `${id}.properties`), properties.join('\n'))
    const node = runBrokers(t, [`${id}.properties`, '--from-env'], { cwd, env: {} })
    await node.started()
    return node
  }
  const cli = cliFor([1, 2, 3].map((id) => `127.0.0.1:${port + id}`))
  const partitionsOf = async (topic) => (await cli.json(`topic describe ${topic}`)).partitions
  const growing = ['orders', '__consumer_offsets']
  const untilAll = (what, holds) =>
    until(what, async () => (await Promise.all(growing.map(partitionsOf))).flat().every(holds), { timeoutMs: 120_000, everyMs: 200 })

  const first = await start(1)
  for (const topic of ['orders', 'scratch']) await cli.ok(`topic create ${topic}`)
  await cli.ok('topic alter scratch --replication-factor 1')
  await cli.ok('produce orders', { input: 'a\nb\n' })
  await cli.ok('group reset billing --topic orders --to 1 --yes')

  await Promise.all([start(2), start(3)])
  await untilAll('the topics have three replicas in sync', ({ isr }) => isr.length === 3)
  assert.deepEqual((await partitionsOf('scratch'))[0].replicas, [1])

  // The only voter keeps its metadata, and loses its partitions.
  await first.stop()
  rmSync(join(cwd, 'data1'), { recursive: true })
  await start(1)
  await untilAll('other brokers lead', ({ leader }) => leader > 1)
  assert.equal((await cli.ok('consume orders --from-beginning --to-end')).trim(), 'a\nb')
  const { partitions } = await cli.json('group describe billing')
  assert.deepEqual(
    partitions.map((it) => it.committedOffset),
    [1],
  )
})
