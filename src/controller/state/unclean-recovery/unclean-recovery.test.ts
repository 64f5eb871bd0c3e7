import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RECOVERING } from '../../../metadata/partition-image.ts'
import { type LogEnd, logEndsField, logEndsRequestField } from '../../../protocol/log-end-fields.ts'
import { directory, TestController } from '../fixture.test.ts'
import { electionsPerRoundMax } from '../settings.ts'
import { logsPerHeartbeatMax } from './unclean-recovery.ts'

/** By broker. Null: the broker sends heartbeats, but no report. */
type Logs = Readonly<Record<number, Partial<LogEnd> | null>>

const at = (lastEpoch: number, endOffset: number) => ({ lastEpoch, highestEpoch: lastEpoch, endOffset })
const secondIsLongest: Logs = { 1: at(0, 5), 2: at(0, 9), 3: at(0, 7) }

function restart(controller: TestController, id: number, dirs = [directory(id)]): void {
  controller.internal({ api: 'brokerConnectionLost', brokerId: id, brokerEpoch: controller.epochs.get(id) ?? -1 })
  controller.register(id, { dirs })
  controller.heartbeat(id)
}

/** Broker 3 is the last known leader. */
function afterPowerLoss({ partitions = 1, elr = true, restarted = [1, 2, 3] } = {}): TestController {
  const controller = new TestController({ elr }).up(1, 2, 3)
  controller.createTopic(
    't',
    Array.from({ length: partitions }, () => [1, 2, 3]),
    { 'min.insync.replicas': '2' },
  )
  for (const id of restarted) restart(controller, id)
  return controller
}

/** Runs the brokers for three seconds, and returns the leader of the first partition. */
function run(controller: TestController, reports: Logs, offlinePartitions = 0): number {
  for (let step = 0; step < 30; step += 1) {
    for (const [id, report] of Object.entries(reports)) {
      const brokerId = Number(id)
      let requested = logEndsRequestField.read(controller.heartbeat(brokerId))
      if (report === null) continue
      while (requested !== null) {
        assert.ok(requested.partitions.length <= logsPerHeartbeatMax)
        const logs = requested.partitions
          .filter((it) => it.partition >= offlinePartitions)
          .map((it) => ({
            ...it,
            ...at(-1, 0),
            startOffset: 0,
            partitionEpoch: controller.partition('t', it.partition).partitionEpoch,
            ...report,
          }))
        const heartbeat = {
          brokerId,
          brokerEpoch: controller.epochs.get(brokerId) ?? -1,
          currentMetadataOffset: controller.log.length,
          wantFence: false,
          wantShutDown: false,
        }
        requested = logEndsRequestField.read(controller.call('brokerHeartbeat', { ...heartbeat, ...logEndsField.write({ logs }) }))
      }
    }
    const before = controller.log.length
    controller.pass(100)
    assert.ok(controller.log.length - before <= electionsPerRoundMax)
  }
  return controller.partition('t').leader
}

function electManually(controller: TestController): number {
  controller.call('electLeaders', { electionType: 1, topicPartitions: null })
  return controller.partition('t').leader
}

const cases: readonly (readonly [string, Logs, number])[] = [
  ['the longest log wins', secondIsLongest, 2],
  ['a later epoch beats a longer log', { 1: at(0, 9), 2: at(1, 4), 3: at(1, 5) }, 3],
  ['an epoch without records does not count', { ...secondIsLongest, 1: { ...at(0, 5), highestEpoch: 2 } }, 2],
  ['the preferred replica wins a tie', { 1: at(0, 5), 2: at(0, 5), 3: at(0, 5) }, 1],
  ['a log that retention emptied beats those that end before it', { ...secondIsLongest, 3: { startOffset: 20, endOffset: 20 } }, 3],
  ['a broker that cannot report prevents the election', { ...secondIsLongest, 1: null }, -1],
  ['a report about an earlier state is ignored', { ...secondIsLongest, 1: { partitionEpoch: 0 } }, -1],
  ['a report with a corrupt epoch is ignored', { ...secondIsLongest, 1: at(2 ** 31 - 1, 1) }, -1],
]
for (const [name, logs, leader] of cases) test(name, () => assert.equal(run(afterPowerLoss(), logs), leader))

test('a report ends with the registration of its broker', () => {
  const controller = afterPowerLoss()
  run(controller, { ...secondIsLongest, 3: null })
  restart(controller, 2)
  assert.equal(run(controller, { ...secondIsLongest, 2: null }), -1)
  assert.equal(run(controller, { ...secondIsLongest, 2: at(0, 1) }), 3)
})

test('a new active controller asks again', () => {
  const controller = afterPowerLoss()
  run(controller, { ...secondIsLongest, 3: null })
  controller.internal({ api: 'activate', bootstrap: null })
  assert.equal(run(controller, { ...secondIsLongest, 1: null }), -1)
  assert.equal(run(controller, secondIsLongest), 2)
})

test('a replica that is down is awaited, and a manual election compares the others', () => {
  const controller = afterPowerLoss()
  assert.equal(run(controller, { 2: at(0, 9), 3: at(0, 7) }), -1)
  assert.equal(electManually(controller), 2)
})

test('an ELR member is awaited', () => {
  const controller = afterPowerLoss({ restarted: [1, 2] })
  assert.equal(run(controller, { 1: at(0, 5), 2: at(0, 9) }), -1)
  assert.deepEqual(controller.partition('t').eligibleLeaderReplicas, [3])
})

test('without ELR the logs are compared too', () => {
  assert.equal(run(afterPowerLoss({ elr: false }), secondIsLongest), 2)
})

test('the disk of a replica that was not last in sync allows no election, also after min ISR has changed', () => {
  const controller = afterPowerLoss()
  for (const id of [2, 3]) restart(controller, id, [directory(id, 1)])
  const configs = [{ name: 'min.insync.replicas', configOperation: 0, value: '1' }]
  controller.call('incrementalAlterConfigs', { resources: [{ resourceType: 2, resourceName: 't', configs }], validateOnly: false })
  assert.equal(run(controller, { 1: at(0, 5), 2: {}, 3: {} }), -1)
  restart(controller, 2)
  assert.equal(run(controller, { 1: at(0, 5), 2: at(0, 9), 3: {} }), 2)
})

test('a topic that allows unclean elections compares the logs that are reported within five seconds', () => {
  const controller = afterPowerLoss()
  const configs = [{ name: 'unclean.leader.election.enable', configOperation: 0, value: 'true' }]
  controller.call('incrementalAlterConfigs', { resources: [{ resourceType: 2, resourceName: 't', configs }], validateOnly: false })
  const reports = { 2: at(0, 9), 3: at(0, 7) }
  assert.deepEqual([run(controller, reports), run(controller, reports), run(controller, reports)], [-1, 2, 2])
})

test('empty disks get no leader until an original disk is back', () => {
  const controller = afterPowerLoss()
  for (const id of [1, 2, 3]) restart(controller, id, [directory(id, 1)])
  assert.equal(run(controller, { 1: {}, 2: {}, 3: {} }), -1)
  restart(controller, 2)
  assert.equal(run(controller, { 1: {}, 2: {}, 3: {} }), 2)
})

test('the dynamic setting keeps the manual choice', () => {
  const controller = afterPowerLoss()
  const configs = [{ name: 'odradek.unclean.recovery.enable', configOperation: 0, value: 'FALSE' }]
  controller.call('incrementalAlterConfigs', { resources: [{ resourceType: 4, resourceName: '', configs }], validateOnly: false })
  assert.equal(run(controller, secondIsLongest), -1)
  assert.equal(electManually(controller), 3)
})

test('the new leader epoch exceeds every epoch in the logs', () => {
  const controller = afterPowerLoss()
  run(controller, { 1: { ...at(0, 5), highestEpoch: 50 }, 2: at(40, 9), 3: at(0, 7) })
  const { leader, leaderEpoch, isr, leaderRecoveryState } = controller.partition('t')
  assert.deepEqual([leader, leaderEpoch, isr, leaderRecoveryState], [2, 51, [2], RECOVERING])
})

test('requests and elections are bounded, and offline replicas do not hold up other partitions', () => {
  const controller = afterPowerLoss({ partitions: logsPerHeartbeatMax + electionsPerRoundMax + 1 })
  run(controller, secondIsLongest, logsPerHeartbeatMax)
  assert.equal(controller.image.topics.byName('t')?.partitions.filter((it) => it?.leader === 2).length, electionsPerRoundMax + 1)
})
