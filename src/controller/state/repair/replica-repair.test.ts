import assert from 'node:assert/strict'
import { test } from 'node:test'
import { maintenanceKey } from '../../../config/tables/maintenance.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { hostFeatures } from '../../../metadata/hosts.ts'
import { repairStateOf, repairStateText } from '../../../metadata/repair-state.ts'
import { limitedByHosts } from '../../../protocol/default-replication-field.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { repairStatusField, storageReportField, storageRequestField } from '../../../protocol/repair-fields.ts'
import { defaultWaveLimits } from '../balancer/wave.ts'
import { formatPartition, TestController } from '../fixture.test.ts'

const delayMs = 20_000
/** The delay, and the time for the reports. */
const dueMs = delayMs + 5_000
const diskBytes = 10_000
const growthFeature = { name: 'odradek.replica.growth', minSupportedVersion: 0, maxSupportedVersion: 0 }
const times = <T>(count: number, item: T): T[] => Array.from({ length: count }, () => item)

interface Options {
  readonly racks?: string
  readonly hosts?: Readonly<Record<number, number>>
  readonly minIsr?: number
  readonly bytes?: number
  /** The brokers that support growth. With any, nobody has chosen the topic's replicas. */
  readonly growing?: readonly number[]
}

/** Brokers 1 to `count` and topic `t`, with repair on. A copy completes only through `catchUp`. */
class Cluster {
  readonly controller = new TestController({ elr: true, settings: { sessionTimeoutMs: 5_000 } })
  readonly running = new Set<number>()
  /** Bytes of other files, by broker. */
  readonly used = new Map<number, number>()
  readonly cordoned = new Set<number>()
  readonly withoutReports = new Set<number>()
  private readonly asked = new Set<number>()
  private readonly options: Options

  /** Each assignment is a string of broker ids. */
  constructor(count: number, assignments: readonly string[], options: Options = {}) {
    this.options = options
    for (let id = 1; id <= count; id += 1) this.start(id)
    const topic = {
      name: 't',
      numPartitions: -1,
      replicationFactor: -1,
      assignments: assignments.map((it, partitionIndex) => ({ partitionIndex, brokerIds: Array.from(it, Number) })),
      configs: [{ name: 'min.insync.replicas', value: String(options.minIsr ?? 2) }],
      ...(options.growing && limitedByHosts),
    }
    assert.equal(this.controller.call('createTopics', { topics: [topic], timeoutMs: 0 }).topics[0]?.errorCode, ErrorCode.NONE)
    this.set('repair.delay.ms', delayMs)
  }

  get partitions() {
    return this.controller.image.topics.byName('t')?.partitions.filter((it) => it !== undefined) ?? []
  }

  /** Such as `(1,2,4,3) +4 -3`. */
  get first(): string {
    return formatPartition(this.controller.partition('t')).replace(/^[^(]*/, '')
  }

  get blocked(): string {
    const response = this.controller.call('listPartitionReassignments', { topics: [], timeoutMs: 0 })
    return (repairStatusField.read(response)?.blocked ?? []).map((it) => it.reason).join()
  }

  counts(): number[] {
    return [...this.running].sort((a, b) => a - b).map((id) => this.partitions.filter((it) => it.replicas.includes(id)).length)
  }

  set(key: string, value: number | string) {
    const configs = [{ name: `odradek.replica.${key}`, value: String(value), configOperation: 0 }]
    const resources = [{ resourceType: ResourceType.BROKER, resourceName: '', configs }]
    return this.controller.call('incrementalAlterConfigs', { resources, validateOnly: false }).responses[0]?.errorCode
  }

  reassign(replicas: readonly number[] | null, partitionIndex = 0): this {
    this.controller.call('alterPartitionReassignments', {
      timeoutMs: 0,
      topics: [{ name: 't', partitions: [{ partitionIndex, replicas }] }],
    })
    return this
  }

  start(id: number): this {
    const { controller, options } = this
    const rack = options.racks?.[id - 1]
    const features = [...hostFeatures(options.hosts?.[id] ?? null), ...(options.growing?.includes(id) ? [growthFeature] : [])]
    if (!controller.epochs.has(id)) controller.register(id, { ...(rack !== undefined && { rack }), features })
    controller.heartbeat(id)
    this.running.add(id)
    return this
  }

  kill(...ids: readonly number[]): this {
    for (const id of ids) if (this.running.delete(id)) this.controller.heartbeat(id, { wantFence: true })
    return this
  }

  failOver(): this {
    this.controller.host.resign()
    this.controller.lead()
    return this
  }

  pass(ms: number): this {
    for (let passed = 0; passed < ms; passed += 1000) {
      for (const id of this.running) this.heartbeat(id)
      this.controller.pass(1000)
    }
    return this
  }

  catchUp(brokers: Iterable<number> = this.running): this {
    for (const id of brokers)
      for (const { partition, replicas, isr } of this.partitions)
        if (replicas.includes(id) && !isr.includes(id)) this.controller.alterIsr('t', [...isr, id], { partition })
    return this
  }

  /** Returns the number of copies. */
  runToEnd(ms = 2 * dueMs): number {
    let copies = 0
    for (let passed = 0; passed < ms; passed += 1000) {
      copies += this.pass(1000).partitions.filter((it) => it.addingReplicas.length > 0).length
      this.catchUp()
    }
    return copies
  }

  private heartbeat(id: number): void {
    const { controller } = this
    const response = controller.call('brokerHeartbeat', {
      brokerId: id,
      brokerEpoch: controller.epochs.get(id) ?? -1,
      currentMetadataOffset: controller.log.length - 1,
      wantFence: false,
      wantShutDown: false,
      ...(this.asked.delete(id) && this.reportOf(id)),
    })
    if (storageRequestField.read(response) !== null && !this.withoutReports.has(id)) this.asked.add(id)
  }

  private reportOf(id: number) {
    const { bytes = 10 } = this.options
    const replicas = this.partitions.filter((it) => it.isr.includes(id)).map((it) => ({ ...it, bytes, isInSync: true }))
    const freeBytes = diskBytes - bytes * replicas.length - (this.used.get(id) ?? 0)
    return storageReportField.write({
      directories: [{ totalBytes: diskBytes, freeBytes, takesReplicas: !this.cordoned.has(id), replicas }],
    })
  }
}

const repairing = (brokers = 5): Cluster => new Cluster(brokers, ['123']).kill(3).pass(dueMs)

test('a lost replica is replaced after the delay, and the repair leaves nothing behind', () => {
  const cluster = new Cluster(4, ['132']).kill(3)
  assert.equal(cluster.pass(delayMs).first, '(1,3,2)')
  assert.equal(cluster.pass(5_000).first, '(1,4,2,3) +4 -3')
  assert.equal(cluster.catchUp().pass(1000).first, '(1,4,2)')
  assert.equal(repairStateText(cluster.controller.image), '')
})

test('a broker that returns for a moment gets the full delay again', () => {
  assert.equal(new Cluster(4, ['123']).kill(3).pass(15_000).start(3).kill(3).pass(15_000).first, '(1,2,3)')
})

test('the least replicated partitions go first, in bounded waves', () => {
  const cluster = new Cluster(5, [...times(50, '123'), '134']).kill(3, 4).pass(dueMs)
  assert.equal(cluster.partitions.filter((it) => it.addingReplicas.length > 0).length, defaultWaveLimits.movesPerBrokerMax)
  assert.deepEqual(cluster.partitions[50]?.removingReplicas, [3], 'broker 4 is in the ELR, and goes last')
  assert.equal(cluster.runToEnd(), 52)
  assert.deepEqual(cluster.counts(), [51, 51, 51])
})

test('a repair that min ISR keeps from completing replaces the next lost replica too', () => {
  const cluster = new Cluster(5, ['123'], { minIsr: 3 }).kill(2, 3)
  cluster.runToEnd()
  assert.equal(cluster.first, '(1,4,5)')
})

test('a move that waits for min ISR completes when the setting is lowered', () => {
  const lowered = (cluster: Cluster, value: string): string => {
    const configs = [{ name: 'min.insync.replicas', value, configOperation: 0 }]
    const resources = [{ resourceType: ResourceType.TOPIC, resourceName: 't', configs }]
    cluster.controller.call('incrementalAlterConfigs', { resources, validateOnly: false })
    return cluster.pass(1_000).first
  }
  const repaired = new Cluster(4, ['123'], { minIsr: 3 }).kill(2, 3)
  repaired.set('repair.max.missing.percent', 50)
  repaired.runToEnd()
  assert.deepEqual([repaired.first, repaired.blocked], ['(1,4,3,2) +4 -2', 'no-broker'])
  assert.equal(lowered(repaired, '2'), '(1,4,3)')

  const shrunk = new Cluster(3, ['123'], { minIsr: 3 }).kill(2, 3).reassign([1, 2])
  assert.equal(lowered(shrunk, '2'), '(1,2,3) + -3')
  assert.equal(lowered(shrunk, '1'), '(1,2)')
})

test('a repair respects racks and hosts, and waits for a restarting broker in the right rack', () => {
  const racks = new Cluster(6, ['123'], { racks: 'abcabc' })
  racks.controller.createTopic('other', [[4, 5, 6]])
  assert.equal(racks.kill(3).pass(15_000).kill(6).pass(10_000).first, '(1,2,3)')
  assert.equal(racks.start(6).pass(3_000).first, '(1,2,6,3) +6 -3')
  const hosts = new Cluster(4, ['123'], { hosts: { 4: 1, 5: 3 } }).kill(3).pass(dueMs)
  assert.equal(hosts.blocked, 'no-broker')
  hosts.start(5).runToEnd(5_000)
  assert.deepEqual([hosts.first, hosts.blocked], ['(1,2,5)', ''])
})

test('a target reports its storage, is not cordoned, and has space for all its copies', () => {
  const cluster = new Cluster(6, times(4, '123'), { bytes: 2000 })
  cluster.withoutReports.add(4)
  cluster.cordoned.add(5)
  cluster.used.set(6, 4000)
  cluster.kill(3).runToEnd()
  assert.deepEqual([cluster.counts(), cluster.blocked], [[4, 4, 0, 0, 2], 'no-space'])
})

test('a topic grows onto no cordoned broker, and only as far as the new disk has space', () => {
  const cluster = new Cluster(3, times(4, '1'), { bytes: 2000, growing: [1, 2, 3] })
  cluster.cordoned.add(2)
  cluster.used.set(3, 4000)
  assert.deepEqual([cluster.runToEnd(), cluster.counts()], [2, [4, 0, 2]])
})

test('no topic grows while a broker of Kafka or an earlier release is registered, even if it is down', () => {
  assert.equal(new Cluster(3, ['1'], { growing: [1, 2] }).kill(3).runToEnd(), 0)
  assert.equal(new Cluster(3, ['1'], { growing: [1, 2, 3] }).kill(3).runToEnd(), 1)
})

test('a broker in maintenance neither loses nor gets replicas', () => {
  const outcomes = ['3', '4'].map((value) => {
    const cluster = new Cluster(5, ['123'])
    const configs = [{ name: maintenanceKey.name, value, configOperation: 0 }]
    const resources = [{ resourceType: ResourceType.BROKER, resourceName: '', configs }]
    cluster.controller.call('incrementalAlterConfigs', { resources, validateOnly: false })
    return cluster.kill(3).pass(dueMs).first
  })
  assert.deepEqual(outcomes, ['(1,2,3)', '(1,2,5,3) +5 -3'])
})

test('repair pauses while many brokers are missing, and that time does not count', () => {
  const cluster = new Cluster(4, ['134']).kill(3, 4)
  assert.equal(cluster.pass(5_000).blocked, '')
  assert.deepEqual([cluster.pass(dueMs).first, cluster.blocked], ['(1,3,4)', 'paused'])
  assert.deepEqual([cluster.start(3).pass(15_000).first, cluster.blocked], ['(1,3,4)', ''])
  assert.equal(cluster.pass(10_000).first, '(1,3,2,4) +2 -4')
})

test('the replicas of an unregistered broker are replaced, also after a target has died', () => {
  const cluster = new Cluster(5, ['123']).kill(3)
  cluster.controller.call('unregisterBroker', { brokerId: 3 })
  assert.equal(cluster.pass(dueMs).kill(4).pass(10_000).first, '(1,2,4,3) +4 -3')
  assert.equal(cluster.pass(15_000).first, '(1,2,5,3) +5 -3')
})

test('a target that fills up or copies nothing is replaced', () => {
  const cluster = repairing()
  cluster.used.set(4, diskBytes)
  assert.equal(cluster.pass(10_000).first, '(1,2,5,3) +5 -3')
  assert.equal(repairing().pass(305_000).first, '(1,2,5,3) +5 -3')
})

test('the delay and the moves survive controller changes, and a broker that catches up first keeps its replica', () => {
  const cluster = new Cluster(4, ['123']).kill(3).pass(11_000).failOver().pass(14_000)
  assert.equal(cluster.failOver().start(3).pass(2_000).first, '(1,2,4,3) +4 -3')
  assert.equal(cluster.catchUp([3]).pass(1000).first, '(1,2,3)')
})

test('if one of two lost brokers returns, the repair replaces the other one', () => {
  const cluster = new Cluster(5, ['123']).kill(2, 3).pass(dueMs)
  assert.equal(cluster.first, '(1,4,3,2) +4 -2')
  assert.equal(cluster.start(2).catchUp([2]).pass(3_000).first, '(1,2,4,3) +4 -3')
})

test('two missing brokers of eight do not pause repair, although they are on half of the hosts', () => {
  const cluster = new Cluster(8, ['123'], { hosts: { 5: 1, 6: 2, 7: 3, 8: 4 } })
  assert.equal(cluster.kill(2, 3).runToEnd(), 2)
})

test('a partition without a leader is reported and left alone', () => {
  const cluster = new Cluster(4, ['3']).kill(3).pass(dueMs)
  assert.deepEqual([cluster.first, cluster.blocked], ['(3)', 'no-leader'])
  assert.equal(repairing().kill(1, 2, 4).pass(dueMs).first, '(1,2,4,3) +4 -3')
})

test("an operator's reassignment is left alone, and a cancelled repair waits for the delay", () => {
  const taken = repairing().reassign([1, 2, 5]).kill(5).pass(dueMs)
  assert.deepEqual([taken.first, taken.blocked], ['(1,2,5,3) +5 -3', 'reassigning'])
  const cancelled = repairing().reassign(null)
  assert.equal(cancelled.pass(15_000).first, '(1,2,3)')
  assert.equal(cancelled.pass(10_000).first, '(1,2,4,3) +4 -3')
})

test('requests cannot change the record of the moves, and disabling repair cancels them', () => {
  const cluster = repairing()
  const { controller } = cluster
  assert.equal(cluster.set('repair.state', 'x'), ErrorCode.INVALID_REQUEST)
  const configs = [{ name: 'min.insync.replicas', value: '1' }]
  controller.call('alterConfigs', { resources: [{ resourceType: ResourceType.BROKER, resourceName: '', configs }], validateOnly: false })
  assert.equal(repairStateOf(controller.image).moves.length, 1)
  assert.deepEqual([cluster.pass(2_000).first, repairStateText(controller.image)], ['(1,2,3)', ''])
})

function balancing(count: number, assignments: readonly string[], options?: Options): Cluster {
  const cluster = new Cluster(count, assignments, options)
  cluster.set('balance.delay.ms', delayMs)
  assert.equal(cluster.runToEnd(), 0)
  return cluster
}

test('new brokers get their share of replicas and leaders with the fewest copies', () => {
  const cluster = balancing(3, times(20, ['123', '231', '312']).flat())
  assert.equal(cluster.start(4).start(5).runToEnd(delayMs), 0)
  assert.equal(cluster.runToEnd(), 72)
  assert.deepEqual(cluster.counts(), times(5, 36))
  for (const id of cluster.running) assert.ok(Math.abs(cluster.partitions.filter((it) => it.replicas[0] === id).length - 12) <= 2)
  const { length } = cluster.controller.log
  assert.equal(cluster.pass(dueMs).controller.log.length, length)
})

test('filling keeps the racks apart, and does not undo a drain', () => {
  const cluster = balancing(3, times(8, '123'), { racks: 'abcc' })
  cluster.start(4).runToEnd()
  assert.deepEqual(cluster.counts(), [8, 8, 4, 4])
  for (const { partition } of cluster.partitions) cluster.reassign([1, 2, 3], partition)
  assert.equal(cluster.catchUp().failOver().runToEnd(), 0)
})

test('a lost broker that returns is filled again', () => {
  const cluster = balancing(4, ['123', '234', '341', '412'])
  assert.equal(cluster.kill(4).runToEnd(), 3)
  assert.equal(cluster.start(4).runToEnd(), 3)
})

test('a full disk is relieved once, and no target comes close to the limit', () => {
  const cluster = balancing(3, times(5, ['12', '23', '31']).flat(), { bytes: 500 })
  cluster.used.set(1, 4000).set(2, 2200)
  assert.equal(cluster.runToEnd(250_000), 2)
  assert.deepEqual(cluster.counts(), [8, 10, 12])
})

test('balancing moves no partition that a further replica would put under min ISR', () => {
  assert.equal(balancing(1, times(4, '1')).start(2).runToEnd(), 0)
})
