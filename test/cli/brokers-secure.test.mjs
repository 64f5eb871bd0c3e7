// @tier integration
// @seconds 20
// `odradek server --brokers N` with SASL_SSL on every listener and an authorizer: two hosts of two brokers each, on loopback.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { buildBatch, ErrorCode } from '../rig/build.mjs'
import { cliFor, spawnCli } from '../rig/cli.mjs'
import { runBrokers } from '../rig/plain-server.mjs'
import { consecutivePorts, temporaryDirectory, until } from '../rig/processes.mjs'
import { secureSetup } from '../rig/secured-cluster.mjs'

const clusterId = 'q1Sh-9_ISia_zwGINzRvyQ'

test('secured brokers move replicas within their hosts, and one host alone never acknowledges a write', async (t) => {
  const cwd = temporaryDirectory('brokers-secure')
  const [port = 0] = await consecutivePorts(6)
  const { nodeProperties, clientProperties, formatFlags, dial } = await secureSetup(join(cwd, 'tls'))
  const write = (name, properties) => {
    const lines = Object.entries(properties).map((entry) => entry.join('='))
    writeFileSync(join(cwd, name), lines.join('\n'))
    return join(cwd, name)
  }
  const paused = new Set()
  const pause = (pid) => process.kill(pid, 'SIGSTOP') && paused.add(pid)
  const resumeAll = () => paused.forEach((pid) => paused.delete(pid) && process.kill(pid, 'SIGCONT'))
  t.after(resumeAll)
  const startHost = async (id) => {
    const file = write(`${id}.properties`, {
      ...nodeProperties,
      'node.id': id,
      'process.roles': id === 1 ? 'broker,controller' : 'broker',
      listeners: `SASL_SSL://127.0.0.1:${port + id}${id === 1 ? `,CONTROLLER://127.0.0.1:${port}` : ''}`,
      'controller.quorum.voters': `1@127.0.0.1:${port}`,
      'controller.listener.names': 'CONTROLLER',
      'log.dirs': join(cwd, `data${id}`),
      'odradek.server.port.step': 3,
    })
    const formatted = await spawnCli(['storage', 'format', '--config', file, '--cluster-id', clusterId, ...formatFlags])
    assert.equal(formatted.status, 0, formatted.stderr)
    const host = runBrokers(t, [file, '--brokers', '2'], { cwd })
    await host.logs('(brokers-started)')
    return host
  }
  const [first, second] = await Promise.all([1, 2].map(startHost))
  const further = port + 4
  const cli = cliFor(`127.0.0.1:${further}`, '--command-config', write('client.properties', clientProperties))
  const wire = await dial(further, 30_000)
  t.after(() => wire.close())
  const becomes = (replicas, isr) =>
    until(`the replicas are ${replicas} and the ISR is ${isr}`, async () => {
      const [partition] = (await wire.call('metadata', 12, { topics: [{ name: 't' }] })).topics[0].partitions
      return partition?.replicaNodes.join() === replicas && partition.isrNodes.toSorted((a, b) => a - b).join() === isr
    })
  const assignments = [{ partitionIndex: 0, brokerIds: [1, 2] }]
  const configs = [{ name: 'min.insync.replicas', value: '2' }]
  await wire.call('createTopics', 7, { topics: [{ name: 't', numPartitions: -1, replicationFactor: -1, assignments, configs }] })
  await becomes('1,2', '1,2')
  await cli.ok('produce t', { input: 'before\n' })

  // The paused broker keeps the reassignment open after the first host's move.
  pause(second.pidOf(1002))
  await wire.call('alterPartitionReassignments', 0, {
    topics: [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [1001, 1002] }] }],
  })
  await becomes('1001,1002,2', '2,1001')
  pause(second.pidOf(2))
  await becomes('1001,1002,2', '1001')
  const records = buildBatch({ timestamp: Date.now() }, [{ value: Buffer.from('refused') }])
  const { responses } = await wire.call('produce', 9, { acks: -1, topicData: [{ name: 't', partitionData: [{ index: 0, records }] }] })
  assert.equal(responses[0].partitionResponses[0].errorCode, ErrorCode.NOT_ENOUGH_REPLICAS)

  resumeAll()
  await becomes('1001,1002', '1001,1002')
  await cli.ok('produce t', { input: 'after\n' })
  assert.equal(await cli.ok('consume t --from start --max-records 2'), 'before\nafter\n')

  // A paused broker never finishes its shutdown, so only the second signal can end it. The output closes when all brokers have exited.
  pause(second.pidOf(1002))
  const isForced = () => second.output().includes('Exiting immediately') || void second.stop()
  await until('a repeated signal ends the node', isForced, { everyMs: 500 })
  assert.equal(await second.exited, 1)
  paused.clear()
  assert.equal(await first.stop(), 0, first.output())
})
