import assert from 'node:assert/strict'
import test from 'node:test'
import { LogLevels } from '../../base/log-levels.ts'
import { AlterOp } from '../../config/alter.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { contextOf } from '../../sim/broker/fake-broker.ts'
import { describeLoggers, withBrokerLoggers } from './broker-loggers.ts'

type Change = readonly [name: string, operation: number, value: string | null]

function setUp() {
  const levels = LogLevels.create('info')
  const log = { levels, write: () => {} }
  const handler = withBrokerLoggers({ nodeId: 1, log }, async ({ resources }) => ({
    responses: resources.map(({ resourceType, resourceName }) => ({ resourceType, resourceName, errorCode: 99, errorMessage: null })),
  }))
  const alter = async (changes: readonly Change[], { name = '1', validateOnly = false, types = [8] } = {}) => {
    const configs = changes.map(([logger, configOperation, value]) => ({ name: logger, configOperation, value }))
    const resources = types.map((resourceType) => ({ resourceType, resourceName: name, configs }))
    return (await handler({ resources, validateOnly }, contextOf(1))).responses?.map((it) => it.errorCode)
  }
  return { levels, alter, levelOf: (name: string) => describeLoggers(log).find((it) => it.name === name)?.value }
}

test('a logger follows its parent until it has a level, in every thread', async () => {
  const { levels, alter, levelOf } = setUp()
  const otherThread = new LogLevels(structuredClone(levels.slots))
  await alter([
    ['odradek.replication', AlterOp.SET, 'DEBUG'],
    ['odradek.replication.isr-shrunk', AlterOp.SET, 'ERROR'],
    ['root', AlterOp.SET, 'FATAL'],
  ])
  assert.equal(otherThread.isEnabled('debug', 'became-leader'), true)
  assert.equal(otherThread.isEnabled('warn', 'isr-shrunk'), false)
  assert.equal(otherThread.isEnabled('error', 'request-failed'), false)
  assert.equal(otherThread.isEnabled('error', 'node-failed'), true)
  await alter([['odradek.replication', AlterOp.DELETE, null]])
  assert.deepEqual([levelOf('odradek.replication.became-leader'), levelOf('odradek.replication.isr-shrunk')], ['FATAL', 'ERROR'])
})

test('a rejected or only validated resource changes nothing', async () => {
  const { alter, levelOf } = setUp()
  const valid: Change = ['odradek.logs', AlterOp.SET, 'DEBUG']
  const { INVALID_CONFIG, INVALID_REQUEST, NONE } = ErrorCode
  const invalid: readonly (readonly [Change, number])[] = [
    [['kafka.server', AlterOp.SET, 'DEBUG'], INVALID_CONFIG],
    [['root', AlterOp.SET, 'debug'], INVALID_CONFIG],
    [['root', AlterOp.SET, null], INVALID_REQUEST],
    [['root', AlterOp.DELETE, null], INVALID_REQUEST],
    [['root', AlterOp.APPEND, 'DEBUG'], INVALID_REQUEST],
    [['root', 9, 'DEBUG'], INVALID_REQUEST],
    [valid, INVALID_REQUEST],
  ]
  for (const [change, error] of invalid) assert.deepEqual(await alter([valid, change]), [error], change.join())
  for (const name of ['', 'x', '2']) assert.deepEqual(await alter([valid], { name }), [INVALID_REQUEST])
  assert.deepEqual(await alter([valid], { types: [8, 8] }), [INVALID_REQUEST, INVALID_REQUEST])
  assert.deepEqual(await alter([valid], { validateOnly: true }), [NONE])
  assert.equal(levelOf('odradek.logs'), 'INFO')
})

test('the other resources of a request go to the next handler', async () => {
  assert.deepEqual(await setUp().alter([['root', AlterOp.SET, 'WARN']], { types: [8, 4] }), [99, ErrorCode.NONE])
})
