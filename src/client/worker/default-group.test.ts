// A share group without any setting. On one broker, its workers have only READ, so they add none, like the clients of other languages.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createAcls } from '../../admin/acls.ts'
import { authorizerProperties, startCluster } from '../fixture.test.ts'

async function start(brokers: number, fails: (value: string) => boolean = () => false) {
  const cluster = await startCluster({ brokers, properties: brokers === 1 ? authorizerProperties : {}, limitMs: 120_000 })
  const entry = { principal: 'User:ANONYMOUS', host: '*', permission: 'ALLOW', operation: 'READ' } as const
  const acl = { ...entry, resourceType: 'GROUP', patternType: 'LITERAL', resourceName: 'g' } as const
  if (brokers === 1) await cluster.run(createAcls(cluster.admin, [acl]))
  await cluster.createTopic('jobs')
  const { client, codes } = await cluster.open()
  const done = new Set<string>()
  const attempts: number[] = []
  const work = () =>
    client.work({ group: 'g', topics: ['jobs'] }, ({ value, attempt }) => {
      attempts.push(attempt)
      if (fails(String(value))) throw new Error('the database is down')
      done.add(String(value))
    })
  const send = (value: string, partition = 0) => cluster.run(client.send('jobs', { value, partition }))
  return { ...cluster, client, codes, done, attempts, work, send }
}

test('a failing job outlasts an outage and the loss of its leader, and does not hold up the others', async () => {
  let isDown = true
  const { world, codes, done, attempts, work, send, until } = await start(3, (value) => isDown && value === 'failing')
  await send('failing')
  work()
  await until(() => attempts.includes(6))
  world.kill(world.leaderOf('jobs', 0))
  await send('healthy')
  await until(() => done.has('healthy') && attempts.includes(7))
  isDown = false
  await until(() => done.has('failing'))
  assert.ok(!codes.includes('JOB_DEAD'))
})

test('a job of an aborted transaction does not run', async () => {
  const { client, run, codes, done, work, send, until } = await start(1)
  const aborted = client.transaction((it) => it.send('jobs', { value: 'aborted' }).then(() => Promise.reject(new Error('undo'))))
  await assert.rejects(run(aborted), /undo/)
  await send('committed')
  work()
  await until(() => done.has('committed'))
  assert.deepEqual([[...done], codes], [['committed'], []])
})

test('no job is skipped that precedes the first fetch of a group, an added partition or a recreated topic', async () => {
  const { world, run, createTopic, deleteTopic, growTopic, done, work, send, until } = await start(1)
  async function runOnce(value: string, partition: number): Promise<void> {
    await send(value, partition)
    const worker = work()
    await until(() => done.has(value))
    await run(worker.close())
  }
  await runOnce('first', 0)
  await growTopic('jobs', 2)
  await world.clock.advance(200)
  await runOnce('added', 1)
  await deleteTopic('jobs')
  await createTopic('jobs')
  await runOnce('recreated', 0)
  assert.deepEqual([...done], ['first', 'added', 'recreated'])
})
