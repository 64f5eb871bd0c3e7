import assert from 'node:assert/strict'
import type { Millis, NodeId } from '../../base/units.ts'
import { brokerSessionTimes, defaultSessionTimes } from '../../config/session-times.ts'
import type { MetadataRecord } from '../../metadata/record-types.ts'
import { type RegisteredFeature, sessionFeatures } from '../../metadata/session-times.ts'
import { KRAFT_VERSION } from '../../metadata/supported-features.ts'
import { errorName } from '../../protocol/errors.ts'
import type { ControllerStateMachine } from './controller-state-machine.ts'
import { TestController } from './fixture.test.ts'

export const kafkaFeatures: readonly RegisteredFeature[] = [{ name: KRAFT_VERSION, minSupportedVersion: 0, maxSupportedVersion: 1 }]
const odradekFeatures = [...kafkaFeatures, ...sessionFeatures(brokerSessionTimes(defaultSessionTimes))]
const tickMs: Millis = 10

/**
 * Runs a controller with the default settings, and records its inputs (`>`), log records and responses (`<`) as text. Each input and each
 * record that a timer caused has its time in milliseconds. Routine heartbeats appear only through their effects.
 */
export class ControllerTrace {
  readonly controller = new TestController({ settings: defaultSessionTimes, elr: true })
  private readonly lines: string[] = []
  private readonly startedAt = this.controller.now
  private written = this.controller.log.length

  /** A cluster of unfenced Odradek brokers, with an empty trace. */
  static of(brokers: readonly NodeId[], prepare?: (controller: TestController) => void): ControllerTrace {
    const trace = new ControllerTrace()
    for (const id of brokers) {
      trace.register('', id)
      trace.heartbeat('', id)
    }
    trace.step('', () => prepare?.(trace.controller))
    trace.lines.length = 0
    return trace
  }

  get sessions(): ControllerStateMachine['sessions'] {
    return (this.controller.host.stateMachine as ControllerStateMachine).sessions
  }

  /** `run` may return the text of a response. */
  step(text: string, run: () => string | void): void {
    this.lines.push(`> ${this.elapsedMs} ms: ${text}`)
    const response = run()
    this.noteRecords('log')
    if (typeof response === 'string') this.lines.push(`  < ${response}`)
  }

  register(text: string, id: NodeId, options: Parameters<TestController['register']>[1] = {}): void {
    this.step(text, () => {
      const { errorCode, brokerEpoch } = this.controller.register(id, { features: odradekFeatures, ...options })
      return errorCode === 0 ? `broker epoch ${brokerEpoch}` : errorName(errorCode)
    })
  }

  heartbeat(text: string, id: NodeId, options: Parameters<TestController['heartbeat']>[1] = {}): void {
    this.step(text, () => {
      const { errorCode, isFenced, shouldShutDown } = this.controller.heartbeat(id, options)
      if (errorCode !== 0) return errorName(errorCode)
      return shouldShutDown ? 'should shut down' : isFenced ? 'fenced' : 'unfenced'
    })
  }

  refuseConnection(text: string, brokerId: NodeId): void {
    const brokerEpoch = this.controller.epochs.get(brokerId) ?? -1
    this.step(text, () => void this.controller.internal({ api: 'fence', brokerId, brokerEpoch, why: 'connection refused' }))
  }

  /** Advances time. Each listed broker sends a heartbeat after every one of its intervals. */
  pass(text: string, ms: Millis, intervals: Readonly<Record<number, Millis>> = {}): void {
    this.step(text, () => {
      for (let passed = tickMs; passed <= ms; passed += tickMs) {
        this.controller.pass(tickMs)
        for (const [id, interval] of Object.entries(intervals)) if (passed % interval === 0) this.controller.heartbeat(Number(id))
        this.noteRecords(`log at ${this.elapsedMs} ms`)
      }
    })
  }

  assertText(expected: string): void {
    assert.equal(this.lines.join('\n'), expected.trim())
  }

  private get elapsedMs(): Millis {
    return this.controller.now - this.startedAt
  }

  private noteRecords(prefix: string): void {
    for (const record of this.controller.log.slice(this.written)) this.lines.push(`  ${prefix}: ${this.textOf(record)}`)
    this.written = this.controller.log.length
  }

  private textOf(record: MetadataRecord): string {
    switch (record.type) {
      case 'registerBroker':
        return `register broker ${record.message.brokerId}`
      case 'brokerRegistrationChange': {
        const { brokerId, fenced, inControlledShutdown } = record.message
        if (inControlledShutdown === 1) return `begin controlled shutdown of broker ${brokerId}`
        return `${fenced === 1 ? 'fence' : fenced === -1 ? 'unfence' : 'change'} broker ${brokerId}`
      }
      case 'producerIds':
        return `skip to producer id ${record.message.nextProducerId}`
      case 'topic':
        return `create topic ${record.message.name}`
      case 'config':
        return `set ${record.message.name}=${record.message.value}`
      case 'partition':
      case 'partitionChange':
        return this.partitionText(record.message)
      default:
        return record.type
    }
  }

  /** Lists only the fields that the record sets. */
  private partitionText(message: Extract<MetadataRecord, { type: 'partition' | 'partitionChange' }>['message']): string {
    const { topicId, partitionId, leader, isr, eligibleLeaderReplicas, replicas, addingReplicas, removingReplicas } = message
    const lists = { ISR: isr, ELR: eligibleLeaderReplicas, replicas, adding: addingReplicas, removing: removingReplicas }
    const isNew = 'partitionEpoch' in message
    const fields = Object.entries(lists).flatMap(([name, ids]) =>
      ids === null || (isNew && ids.length === 0) ? [] : `${name} [${ids.join(' ')}]`,
    )
    // In a change record, -2 keeps the leader and its epoch.
    if (leader !== -2) fields.unshift(leader === -1 ? 'no leader' : `leader ${leader}`)
    return `${this.controller.image.topics.byId(topicId)?.name}-${partitionId} ${fields.join(', ')}`
  }
}
