import { setTimeout as sleep } from 'node:timers/promises'
import { buildBatch, ErrorCode, errorName, isRetriable } from '../build.mjs'
import { retryBackoffMs, RequestAbandoned, requestTimeouts, LeaderConnection } from '../leader-discovery.mjs'
import { nowMs } from './observations.mjs'

/** @typedef {import('./verifier.mjs').Verifier} Verifier */

const sendEveryMs = 10

/** An idempotent producer that sends one record at a time to one partition. */
export class Producer {
  /** @param {Verifier} verifier @param {number} partition */
  constructor(verifier, partition) {
    this.verifier = verifier
    this.partition = partition
    this.key = `${verifier.topic}-${partition}`
    this.name = `producer-${partition}`
    this.connection = new LeaderConnection(verifier.leaderCache, partition, this.name)
    this.next = 0
    this.sequence = 0
    this.producerId = -1
    this.producerEpoch = -1
    /** Value → acknowledged offset. @type {Map<number, number>} */
    this.acknowledged = new Map()
  }

  async run() {
    while (!this.verifier.isStopping) {
      const began = nowMs()
      await this.sendOne()
      await sleep(Math.max(1, sendEveryMs - (nowMs() - began)))
    }
  }

  async sendOne() {
    const { recorder } = this.verifier
    const value = this.next
    this.next += 1
    await this.initProducerId()
    if (this.producerId < 0) return
    const id = recorder.invoke(this.name, { f: 'send', sends: [{ key: this.key, value }] }, nowMs())
    const offset = await this.sendWithRetries(value)
    if (typeof offset === 'string') {
      recorder.info(id, nowMs(), offset)
      this.producerId = -1
      return
    }
    recorder.ok(id, nowMs(), { offsets: [offset < 0 ? null : offset] })
    this.acknowledged.set(value, offset)
    this.verifier.observations.acked(this.key)
    this.sequence += 1
  }

  /** Obtains a producer id from any broker. */
  async initProducerId() {
    while (this.producerId < 0 && !this.verifier.isStopping) {
      try {
        const { errorCode, producerId, producerEpoch } = await this.verifier.callAnyBroker('initProducerId', 4, {
          transactionalId: null,
          transactionTimeoutMs: 0,
        })
        if (errorCode !== 0) throw new Error(errorName(errorCode))
        Object.assign(this, { producerId, producerEpoch, sequence: 0 })
      } catch (error) {
        this.verifier.observations.error(this.name, `InitProducerId failed: ${String(error)}`)
        await sleep(retryBackoffMs)
      }
    }
  }

  /**
   * Retries one batch until it is acknowledged.
   * @param {number} value
   * @returns {Promise<number | string>} the offset, or the reason why the outcome is unknown
   */
  async sendWithRetries(value) {
    const { producerId, producerEpoch, sequence: baseSequence, partition: index } = this
    const records = buildBatch({ producerId, producerEpoch, baseSequence, timestamp: Date.now() }, [{ value: Buffer.from(String(value)) }])
    const body = {
      acks: -1,
      timeoutMs: requestTimeouts.timeoutMs,
      topicData: [{ name: this.verifier.topic, partitionData: [{ index, records }] }],
    }
    for (;;) {
      try {
        const response = await this.connection.call('produce', 9, body, requestTimeouts)
        const { errorCode, baseOffset } = response.responses[0].partitionResponses[0]
        if (errorCode === 0) return Number(baseOffset)
        if (errorCode === ErrorCode.DUPLICATE_SEQUENCE_NUMBER) return -1
        if (!isRetriable(errorCode)) {
          this.verifier.observations.problem(
            `${this.name} got the non-retriable error ${errorName(errorCode)} (value ${value}, sequence ${baseSequence})`,
          )
          return errorName(errorCode)
        }
        this.verifier.observations.error(this.name, errorName(errorCode))
      } catch (error) {
        if (!(error instanceof RequestAbandoned)) throw error
        this.verifier.observations.error(this.name, error.message)
      }
      if (this.verifier.isPastDeadline) return 'gave up without a definite response'
      await this.verifier.leaderCache.refresh()
      await sleep(retryBackoffMs)
    }
  }

  /**
   * Lists duplicated, lost and moved records, by comparing the acknowledgements with a final read.
   * @param {ReadonlyMap<number, number | string>} found offset → value
   * @returns {string[]}
   */
  violations(found) {
    /** @type {Map<number | string, number[]>} */
    const offsetsByValue = new Map()
    for (const [offset, value] of found) offsetsByValue.set(value, [...(offsetsByValue.get(value) ?? []), offset])
    const duplicated = [...offsetsByValue].filter(([, offsets]) => offsets.length > 1)
    const missing = [...this.acknowledged].filter(([value]) => !offsetsByValue.has(value))
    const moved = [...this.acknowledged].filter(
      ([value, offset]) => offset >= 0 && offsetsByValue.has(value) && offsetsByValue.get(value)?.[0] !== offset,
    )
    return [
      ...duplicated.map(([value, offsets]) => `${this.key}: value ${value} is duplicated at offsets ${offsets.join(' and ')}`),
      ...missing.map(([value, offset]) => `${this.key}: value ${value} was acknowledged at offset ${offset} but is lost`),
      ...moved.map(
        ([value, offset]) =>
          `${this.key}: value ${value} was acknowledged at offset ${offset} but is at offset ${offsetsByValue.get(value)?.[0]}`,
      ),
    ]
  }

  close() {
    this.connection.drop()
  }
}
