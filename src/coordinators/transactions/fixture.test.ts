import assert from 'node:assert/strict'
import { type Epoch, type Millis, NO_EPOCH, type Offset, type Timestamp } from '../../base/units.ts'
import { unlinkedSite } from '../../metadata/site.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { StateMachineHost } from '../../base/state-machine/state-machine-host.ts'
import type { PreparedTransaction, ProducerCommand, TransactionCommand, TransactionReply } from './commands.ts'
import type { TransactionSettings } from './deps.ts'
import { decodeTransactionRecord, encodeTransactionRecord, type StoredBatch, type TransactionRecord } from './records.ts'
import { errorReply } from './replies.ts'
import { TransactionStateMachine } from './transaction-state-machine.ts'

export const timeoutMs: Millis = 60_000

export interface Producer {
  readonly producerId: number
  readonly producerEpoch: number
}
export const noProducer: Producer = { producerId: -1, producerEpoch: -1 }

const request = ({ producerId, producerEpoch }: Producer, version: number) => ({
  version,
  transactionalId: 'id',
  producerId,
  producerEpoch,
})

export function init(producer = noProducer, version = 5): Extract<ProducerCommand, { api: 'initProducerId' }> {
  return { api: 'initProducerId', ...request(producer, version), transactionTimeoutMs: timeoutMs, enable2Pc: false, keepPreparedTxn: false }
}

export function add(producer: Producer, partitions = [0], version = 5): Extract<ProducerCommand, { api: 'addPartitionsToTxn' }> {
  return { api: 'addPartitionsToTxn', ...request(producer, version), verifyOnly: false, topics: [{ topic: 't', partitions }] }
}

export function addOffsets(producer: Producer, version = 4): ProducerCommand {
  return { api: 'addOffsetsToTxn', ...request(producer, version), offsetsPartition: 7 }
}

export function end(producer: Producer, committed: boolean, version = 5): ProducerCommand {
  return { api: 'endTxn', ...request(producer, version), committed }
}

const errorNames = new Map<number, string>(Object.entries(ErrorCode).map(([name, code]) => [code, name]))

/** The response's error names, followed by the producer id and epoch if it has them; 'pending' if there is no response. */
export function summary(reply: TransactionReply | undefined): string {
  if (reply === undefined) return 'pending'
  if (reply.api === 'addPartitionsToTxn')
    return reply.response.topicResults.flatMap((it) => it.resultsByPartition.map((p) => errorNames.get(p.partitionErrorCode))).join()
  const error = errorNames.get(reply.response.errorCode) ?? ''
  const hasProducer = (reply.api === 'initProducerId' || reply.api === 'endTxn') && reply.response.producerId !== -1
  return hasProducer ? `${error} ${reply.response.producerId}:${reply.response.producerEpoch}` : error
}

/** A state machine in its host, over a log in memory. */
export class Coordinator {
  readonly settings: { -readonly [K in keyof TransactionSettings]: TransactionSettings[K] }
  readonly log: TransactionRecord[]
  readonly timedOut: string[] = []
  readonly recovered: string[] = []
  readonly deletedTopics = new Set<string>()
  now: Millis = 0
  wallTime: Timestamp = 1_700_000_000_000
  nextProducerId: number | null = 1
  committedEnd: Offset = 0
  commitsAtOnce = true
  site = unlinkedSite
  isRedirecting = false
  /** The batch in which each record of `log` was written. */
  private readonly batches: StoredBatch[] = []
  leaderEpoch: Epoch = 0
  private lossyEpoch = NO_EPOCH
  private machine: TransactionStateMachine | null = null
  private host: StateMachineHost<TransactionCommand, TransactionRecord, TransactionReply> | null = null

  constructor(settings: Partial<TransactionSettings> = {}, log: readonly TransactionRecord[] = []) {
    this.settings = {
      transactionVersion: 2,
      transactionMaxTimeoutMs: 900_000,
      recordBatchBytesMax: 1_048_588,
      ...settings,
    }
    this.log = [...log]
    this.load(log)
  }

  /** Replaces the coordinator. The new one reads the encoded records below `logEnd`. */
  failOver(logEnd = this.log.length): void {
    this.host?.resign()
    this.log.length = logEnd
    this.leaderEpoch += 1
    const batchAt = (baseOffset: Offset): StoredBatch => this.batches[baseOffset] ?? { baseOffset, leaderEpoch: 0, timestamp: 0 }
    this.load(this.log.map((it, offset) => ({ ...stored(it), batch: batchAt(offset) })))
  }

  /** An unclean election, whose leader has the records below `logEnd`. */
  loseRecords(logEnd = this.log.length): void {
    this.lossyEpoch = this.leaderEpoch + 1
    this.committedEnd = logEnd
    this.failOver(logEnd)
  }

  private load(records: readonly TransactionRecord[]): void {
    const create = (): TransactionStateMachine =>
      new TransactionStateMachine({
        settings: this.settings,
        wallTime: () => this.wallTime,
        nextProducerId: () => (this.nextProducerId === null ? null : this.nextProducerId++),
        site: this.site,
        isFenced: () => false,
        isRedirecting: () => this.isRedirecting,
        hasPartition: (topic, partition) => !this.deletedTopics.has(topic) && partition >= 0,
        onTimeout: (transactionalId) => this.timedOut.push(transactionalId),
        onRecovery: (transactionalId) => this.recovered.push(transactionalId),
        onUnknownProducer: () => {},
      })
    const machine = create()
    const unused = [machine]
    this.machine = machine
    this.host = new StateMachineHost({
      create: () => unused.pop() ?? create(),
      refuse: (command) => errorReply(command, ErrorCode.NOT_COORDINATOR),
    })
    if (records.length > 0) this.host.onTail(0, records.length - 1, records)
    this.host.lead({ nextOffset: () => this.log.length, append: (batch) => this.append(batch) })
    this.host.commitTo(this.committedEnd)
    this.submit({ api: 'activate', lossyEpoch: this.lossyEpoch })
  }

  private append(records: readonly TransactionRecord[]): Offset {
    const batch = buildBatch({ timestamp: this.wallTime }, records.map(encodeTransactionRecord))
    assert.ok(batch.length <= this.settings.recordBatchBytesMax, `a batch of ${batch.length} bytes`)
    for (const record of records) {
      const baseOffset = this.log.push(record) - 1
      this.batches[baseOffset] = { baseOffset, leaderEpoch: this.leaderEpoch, timestamp: this.wallTime }
    }
    return this.log.length - 1
  }

  commit(): void {
    this.committedEnd = this.log.length
    this.host?.commitTo(this.committedEnd)
  }

  /** The returned array receives the response. */
  submit(command: TransactionCommand, onReply?: (reply: TransactionReply) => void): TransactionReply[] {
    const replies: TransactionReply[] = []
    this.host?.submit(this.now, command, (reply) => {
      assert.equal(replies.push(reply), 1)
      onReply?.(reply)
    })
    if (this.commitsAtOnce) this.commit()
    return replies
  }

  call(command: TransactionCommand): string {
    return summary(this.submit(command)[0])
  }

  advance(ms: Millis): void {
    this.now += ms
    this.wallTime += ms
    while (this.host !== null && this.host.wakeAt() <= this.now) this.host.wake(this.now)
    if (this.commitsAtOnce) this.commit()
  }

  /** Lets time pass as the driver does while the ISR is too small for writes. */
  advanceWithoutWrites(ms: Millis): void {
    this.now += ms
    this.host?.expireCommands(this.now)
  }

  takePrepared(): readonly PreparedTransaction[] {
    return this.machine?.takePrepared(this.committedEnd) ?? []
  }

  /** Completes the prepared transactions and returns them. */
  writeMarkers(): readonly PreparedTransaction[] {
    const prepared = this.takePrepared()
    for (const transaction of prepared) this.submit({ api: 'markersWritten', transaction })
    return prepared
  }

  /** The log as 'State producerId:epoch'. */
  trace(): string[] {
    return this.log.map(({ metadata: it }) => (it === null ? 'tombstone' : `${it.state} ${it.producerId}:${it.producerEpoch}`))
  }
}

/** The record after encoding and decoding. */
export function stored(record: TransactionRecord): TransactionRecord {
  const { key, value } = encodeTransactionRecord(record)
  const decoded = decodeTransactionRecord(key, value)
  assert.ok(decoded.type === 'transaction')
  return decoded
}
