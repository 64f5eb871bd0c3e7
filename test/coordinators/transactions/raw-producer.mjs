// A transactional producer that sends raw requests to a single-node cluster and keeps a transcript: one line for each request and its
// response. Every method takes overrides for the request's fields, so that a test can send what no stock client would.
//
// A transcript does not depend on timing. Requests that get CONCURRENT_TRANSACTIONS are repeated, and a request that ends a transaction is
// followed by a wait for its markers. Generated values are replaced: '@' is the producer's name (its transactional id, group and topic),
// P1 and P2 are producer ids in order of appearance, 'P1/3' adds the epoch, and 'C' is the current coordinator epoch.
import { buildBatch, ErrorCode } from '../../rig/build.mjs'
import { until } from '../../rig/processes.mjs'
import { apis, connect } from '../../rig/wire.mjs'
import { batchesOf, decodeMarker, decodeValue, encodeKey } from './stored-records.mjs'

export const stateTopic = '__transaction_state'

/** The highest request versions of each client protocol. With KIP-890, the broker adds partitions and EndTxn bumps the epoch. */
export const protocols = {
  classic: { produce: 11, txnOffsetCommit: 4, endTxn: 4 },
  'KIP-890': { produce: 12, txnOffsetCommit: 5, endTxn: 5 },
}

const errorNames = new Map(Object.entries(ErrorCode).map(([name, code]) => [code, name]))
const error = (/** @type {number} */ code) => errorNames.get(code) ?? `error ${code}`
const list = (/** @type {unknown[] | null} */ items) => (items === null ? 'null' : `[${items.map(String).sort().join(', ')}]`)
const time = (/** @type {number | bigint} */ timestamp) => (timestamp > 1e12 ? 'set' : String(timestamp))
const partitionsText = (topics) => list(topics?.flatMap(({ topic, partitions }) => partitions.map((it) => `${topic}-${it}`)) ?? null)
const polling = { timeoutMs: 20_000, everyMs: 5 }
const unknownTopicId = 'BBBBBBBBBBBBBBBBBBBBBA'

let unknownProducerIds = 8_000_000_000

export class RawProducer {
  /** @param {{ port: number, name: string, protocol?: keyof typeof protocols, topic?: string, topicId?: string, coordinatorEpoch?: number }} options */
  constructor({ port, name, protocol = 'classic', topic = name, topicId, coordinatorEpoch = 0 }) {
    this.port = port
    this.name = name
    this.topic = topic
    this.topicId = topicId
    this.isClassic = protocol === 'classic'
    this.versions = protocols[protocol]
    this.coordinatorEpoch = coordinatorEpoch
    this.pid = -1
    this.epoch = -1
    /** A producer id that no coordinator has assigned. */
    this.unknownPid = unknownProducerIds += 1
    this.pidNames = new Map([[this.unknownPid, 'unknown']])
    /** @type {Map<string, number>} the next sequence by producer id, epoch and partition */
    this.sequences = new Map()
    /** @type {string[]} */
    this.transcript = []
    /** @type {import('../../rig/wire.mjs').Wire | undefined} */
    this.wire = undefined
  }

  close() {
    this.wire?.close()
  }

  /** @param {string} api @param {number} version @param {object} body */
  async call(api, version, body) {
    if (this.wire?.socket.destroyed !== false) this.wire = await connect(this.port)
    return this.wire.call(api, version, body, polling.timeoutMs)
  }

  /**
   * Sends a request, adds it to the transcript, and returns the text of its response.
   * @param {string} api @param {number} version @param {object} body
   * @param {string} subject @param {object} overrides shown after the subject @param {(response: any) => string} format
   * @returns {Promise<string>}
   */
  async request(api, version, body, subject, overrides, format) {
    const send = () =>
      this.call(api, version, body).then(format, (failure) => {
        if (!failure.message.includes('closed the connection')) throw failure
        return 'connection closed'
      })
    let text = await send()
    const isFinal = () => !text.includes('CONCURRENT_TRANSACTIONS')
    if (!isFinal()) await until(`${apis[api].name} gets a final response`, async () => ((text = await send()), isFinal()), polling)
    const shown = Object.entries(overrides).filter(([key]) => !['version', 'pid', 'epoch'].includes(key))
    const fields = shown.map(([key, value]) => `${key}=${JSON.stringify(value)}`)
    this.note([apis[api].name, `v${version}`, subject, ...fields].filter(Boolean).join(' '), text)
    return text
  }

  /** @param {string} request @param {string} response */
  note(request, response) {
    const line = `${request} => ${response}`.replaceAll(this.name, '@')
    this.transcript.push(line.replace(/(.)\1{99,}/gu, (run, one) => `${one}×${run.length}`))
  }

  /** @param {number | bigint} pid */
  pidText(pid) {
    if (pid <= 0) return String(pid)
    if (!this.pidNames.has(Number(pid))) this.pidNames.set(Number(pid), `P${this.pidNames.size}`)
    return this.pidNames.get(Number(pid))
  }

  /** @param {{ producerId: number | bigint, producerEpoch: number }} producer */
  producerText({ producerId, producerEpoch }) {
    return `${this.pidText(producerId)}/${producerEpoch}`
  }

  /** @param {number} epoch */
  coordinatorText(epoch) {
    return epoch < 0 ? String(epoch) : `C${epoch === this.coordinatorEpoch ? '' : `+${epoch - this.coordinatorEpoch}`}`
  }

  /** The fields that identify the producer in a request. */
  identity({ id = this.name, pid = this.pid, epoch = this.epoch }) {
    return { transactionalId: id, producerId: pid, producerEpoch: epoch }
  }

  /** Continues with the producer id and epoch of a successful response. */
  adopt(response) {
    if (response.errorCode === 0 && response.producerId >= 0) {
      this.pid = Number(response.producerId)
      this.epoch = response.producerEpoch
    }
    return `${error(response.errorCode)} ${this.producerText(response)}`
  }

  /** Waits until the coordinator's state satisfies `isReached`. @param {(state: string) => boolean} isReached */
  async waitForState(isReached) {
    const describe = () => this.call('describeTransactions', 0, { transactionalIds: [this.name] })
    const check = async () => isReached((await describe()).transactionStates[0].transactionState)
    await until(`the transaction of ${this.name} ends`, check, polling)
  }

  waitForMarkers() {
    return this.waitForState((state) => !state.startsWith('Prepare'))
  }

  async init(overrides = {}) {
    const { version = 5, timeoutMs = 600_000 } = overrides
    const body = { ...this.identity({ pid: -1, epoch: -1, ...overrides }), transactionTimeoutMs: timeoutMs }
    const text = await this.request('initProducerId', version, body, this.producerText(body), overrides, (it) => this.adopt(it))
    await this.waitForMarkers()
    return text
  }

  addPartitions(overrides = {}) {
    const { version = 3, topics = { [this.topic]: [0] }, verifyOnly = false } = overrides
    const identity = this.identity(overrides)
    const wanted = Object.entries(topics).map(([name, partitions]) => ({ name, partitions }))
    const body =
      version >= 4
        ? { transactions: [{ ...identity, verifyOnly, topics: wanted }] }
        : {
            v3AndBelowTransactionalId: identity.transactionalId,
            v3AndBelowProducerId: identity.producerId,
            v3AndBelowProducerEpoch: identity.producerEpoch,
            v3AndBelowTopics: wanted,
          }
    const results = (found) =>
      list(
        found.flatMap((topic) =>
          topic.resultsByPartition.map((it) => `${topic.name}-${it.partitionIndex} ${error(it.partitionErrorCode)}`),
        ),
      )
    return this.request('addPartitionsToTxn', version, body, this.producerText(identity), overrides, (response) =>
      version >= 4
        ? `${error(response.errorCode)} ${list(response.resultsByTransaction.map((it) => `${it.transactionalId} ${results(it.topicResults)}`))}`
        : results(response.resultsByTopicV3AndBelow),
    )
  }

  addOffsets(overrides = {}) {
    const { version = 4, group = this.name } = overrides
    const body = { ...this.identity(overrides), groupId: group }
    return this.request('addOffsetsToTxn', version, body, this.producerText(body), overrides, (it) => error(it.errorCode))
  }

  /** @param {object} [overrides] @param {string[]} [values] */
  produce(overrides = {}, values = ['value']) {
    const { version = this.versions.produce, topic = this.topic, partition = 0, transactional = true, control, acks = -1 } = overrides
    const { transactionalId, ...producer } = this.identity(overrides)
    const key = `${this.producerText(producer)} ${partition}`
    const { sequence = this.sequences.get(key) ?? 0 } = overrides
    const header = { ...producer, baseSequence: sequence, isTransactional: transactional, isControl: control, timestamp: Date.now() }
    const records = buildBatch(
      header,
      values.map((value) => ({ value: Buffer.from(value) })),
    )
    const topicData = [{ ...(version >= 13 ? { topicId: this.topicId } : { name: topic }), partitionData: [{ index: partition, records }] }]
    const body = { transactionalId, acks, timeoutMs: 10_000, topicData }
    return this.request('produce', version, body, this.producerText(producer), overrides, (response) => {
      const { errorCode, baseOffset } = response.responses[0].partitionResponses[0]
      if (errorCode === 0) this.sequences.set(key, Math.max(sequence + values.length, this.sequences.get(key) ?? 0))
      return `${error(errorCode)} offset=${baseOffset}`
    })
  }

  /** Produces as a correct client does. @param {number} [partition] @param {string[]} [values] */
  async send(partition = 0, values = ['value']) {
    if (this.isClassic) await this.addPartitions(partition === 0 ? {} : { topics: { [this.topic]: [partition] } })
    return this.produce(partition === 0 ? {} : { partition }, values)
  }

  txnOffsetCommit(overrides = {}) {
    const { version = this.versions.txnOffsetCommit, group = this.name, topics = { [this.topic]: [0] } } = overrides
    const { offset = 10, metadata = 'm', generation = -1, member = '', instance = null } = overrides
    const committed = { committedOffset: offset, committedMetadata: metadata, ...(version >= 2 ? { committedLeaderEpoch: 0 } : {}) }
    const idOf = (name) => (name === this.topic ? this.topicId : unknownTopicId)
    const named = (topic) => ({ ...topic, name: topic.name || Object.keys(topics).find((name) => idOf(name) === topic.topicId) })
    const body = {
      ...this.identity(overrides),
      groupId: group,
      generationIdOrMemberEpoch: generation,
      memberId: member,
      groupInstanceId: instance,
      topics: Object.entries(topics).map(([name, all]) => ({
        name,
        topicId: idOf(name),
        partitions: all.map((it) => ({ partitionIndex: it, ...committed })),
      })),
    }
    const shown = member.length > 36 ? { ...overrides, member: 'generated' } : overrides
    return this.request('txnOffsetCommit', version, body, this.producerText(body), shown, (it) => partitionErrors(it.topics.map(named)))
  }

  /** Commits an offset in the transaction as a correct client does. */
  async sendOffset(overrides = {}) {
    if (this.isClassic) await this.addOffsets('group' in overrides ? { group: overrides.group } : {})
    return this.txnOffsetCommit(overrides)
  }

  /** @param {'commit' | 'abort'} result */
  async end(result, overrides = {}) {
    const { version = this.versions.endTxn } = overrides
    const body = { ...this.identity(overrides), committed: result === 'commit' }
    const format = (response) => (version >= 5 ? this.adopt(response) : error(response.errorCode))
    const text = await this.request('endTxn', version, body, `${this.producerText(body)} ${result}`, overrides, format)
    await this.waitForMarkers()
    return text
  }

  /** Sends WriteTxnMarkers, as a coordinator or `kafka-transactions abort` does. @param {'commit' | 'abort'} result */
  writeMarker(result, overrides = {}) {
    const { version = 2, topics = { [this.topic]: [0] }, transactionVersion = 0, coordinator = 0 } = overrides
    const marker = {
      ...this.identity(overrides),
      transactionResult: result === 'commit',
      topics: Object.entries(topics).map(([name, partitionIndexes]) => ({ name, partitionIndexes })),
      coordinatorEpoch: coordinator < 0 ? coordinator : this.coordinatorEpoch + coordinator,
      transactionVersion,
    }
    return this.request(
      'writeTxnMarkers',
      version,
      { markers: [marker] },
      `${this.producerText(marker)} ${result}`,
      overrides,
      (response) => list(response.markers.map((it) => `${this.pidText(it.producerId)} ${partitionErrors(it.topics)}`)),
    )
  }

  describe(overrides = {}) {
    const format = (it) =>
      `${it.transactionalId} ${error(it.errorCode)} ${it.transactionState} ${this.producerText(it)} timeout=${it.transactionTimeoutMs} ` +
      `start=${time(it.transactionStartTimeMs)} ${partitionsText(it.topics)}`
    const body = { transactionalIds: overrides.ids ?? [this.name] }
    return this.request('describeTransactions', 0, body, '', overrides, (it) => list(it.transactionStates.map(format)))
  }

  /** Omits the transactions of other producers, which run concurrently. @param {object} [overrides] @param {number[]} [pids] */
  listTransactions(overrides = {}, pids = []) {
    const { version = 2, states = [], durationMs = -1, pattern = null } = overrides
    const body = { stateFilters: states, producerIdFilters: pids, durationFilter: durationMs, transactionalIdPattern: pattern }
    return this.request('listTransactions', version, body, pids.map((it) => this.pidText(it)).join(), overrides, (response) => {
      const own = response.transactionStates.filter((it) => it.transactionalId.startsWith(this.name))
      const found = own.map((it) => `${it.transactionalId} ${this.pidText(it.producerId)} ${it.transactionState}`)
      return `${error(response.errorCode)} ${list(found)} unknown=${list(response.unknownStateFilters)}`
    })
  }

  describeProducers(partition = 0) {
    const format = (it) =>
      `${this.producerText(it)} sequence=${it.lastSequence} time=${time(it.lastTimestamp)} ` +
      `coordinator=${this.coordinatorText(it.coordinatorEpoch)} start=${it.currentTxnStartOffset}`
    return this.request('describeProducers', 0, { topics: [{ name: this.topic, partitionIndexes: [partition] }] }, '', {}, (response) => {
      const [found] = response.topics[0].partitions
      return `${error(found.errorCode)} ${list(found.activeProducers.map(format))}`
    })
  }

  findCoordinator(overrides = {}) {
    const { version = 6, key = this.name } = overrides
    const body = { keyType: 1, ...(version >= 4 ? { coordinatorKeys: [key] } : { key }) }
    return this.request('findCoordinator', version, body, '', overrides, (response) => {
      const found = response.coordinators[0] ?? response
      return `${error(found.errorCode)} node=${found.nodeId}`
    })
  }

  /** A `read_committed` Fetch by default. */
  fetch(overrides = {}) {
    const { version = 12, partition = 0, offset = 0, isolation = 1, maxBytes = 1 << 20 } = overrides
    const partitions = [{ partition, fetchOffset: offset, partitionMaxBytes: maxBytes }]
    const topics = [{ ...(version >= 13 ? { topicId: this.topicId } : { topic: this.topic }), partitions }]
    return this.request('fetch', version, { maxWaitMs: 0, minBytes: 0, isolationLevel: isolation, topics }, '', overrides, (response) => {
      const [found] = response.responses[0].partitions
      const returned = batchesOf(found.records)
      // Depending on its offset index, Kafka also lists transactions that start after the returned batches. Consumers ignore those.
      const relevant = found.abortedTransactions?.filter((it) => it.firstOffset <= returned.at(-1)?.lastOffset)
      const aborted = list(relevant?.map((it) => `${this.pidText(it.producerId)} from ${it.firstOffset}`) ?? null)
      const batches = returned.map((it) => this.batchText(it))
      return `${error(found.errorCode)} hw=${found.highWatermark} lso=${found.lastStableOffset} aborted=${aborted} [${batches.join(', ')}]`
    })
  }

  batchText(batch) {
    const head = `${batch.baseOffset}: ${this.producerText(batch)}`
    if (!batch.isControl) return `${head} ${batch.isTransactional ? 'data' : 'plain'}`
    const { result, coordinatorEpoch } = decodeMarker(batch.records[0])
    const isUsual = batch.attributes === 0x30 && batch.baseSequence === -1 && batch.recordCount === 1 && time(batch.maxTimestamp) === 'set'
    const unusual = isUsual ? '' : ` attributes=${batch.attributes} sequence=${batch.baseSequence} time=${time(batch.maxTimestamp)}`
    return `${head} ${result} ${this.coordinatorText(coordinatorEpoch)}${unusual}`
  }

  /** The last stable offset by default. */
  listOffsets(overrides = {}) {
    const { version = 11, timestamp = -1, isolation = 1 } = overrides
    const topics = [{ name: this.topic, partitions: [{ partitionIndex: 0, timestamp }] }]
    const body = { replicaId: -1, ...(version >= 2 ? { isolationLevel: isolation } : {}), topics }
    return this.request('listOffsets', version, body, '', overrides, (response) => {
      const [found] = response.topics[0].partitions
      return `${error(found.errorCode)} offset=${found.offset} time=${time(found.timestamp)}`
    })
  }

  /** With `requireStable` by default. `all` requests every partition of the group. */
  offsetFetch(overrides = {}) {
    const { version = 9, group = this.name, stable = version >= 7, all = false, partitions = [0] } = overrides
    const topic = version >= 10 ? { topicId: this.topicId } : { name: this.topic }
    const wanted = { groupId: group, topics: all ? null : [{ ...topic, partitionIndexes: partitions }] }
    const body = { ...(version >= 8 ? { groups: [wanted] } : wanted), requireStable: stable }
    const format = (it) =>
      `${it.partitionIndex}: ${error(it.errorCode)} offset=${it.committedOffset} epoch=${it.committedLeaderEpoch} ${JSON.stringify(it.metadata)}`
    return this.request('offsetFetch', version, body, '', overrides, (response) => {
      const found = response.groups[0] ?? response
      return `${error(found.errorCode)} ${list(found.topics.flatMap((it) => it.partitions.map(format)))}`
    })
  }

  /** Adds this producer's records in partition 0 of the transaction log to the transcript. @param {number} fromOffset */
  async noteStoredRecords(fromOffset) {
    const key = encodeKey(this.name)
    const topics = [{ topic: stateTopic, partitions: [{ partition: 0, fetchOffset: fromOffset, partitionMaxBytes: 1 << 24 }] }]
    const response = await this.call('fetch', 12, { maxWaitMs: 0, minBytes: 0, topics })
    const records = batchesOf(response.responses[0].partitions[0].records).flatMap((batch) => batch.records)
    for (const record of records.filter((it) => key.equals(it.key))) {
      const { version, producerId, epoch, timeoutMs, state, topics, updateTimestamp, startTimestamp, tags } = decodeValue(record.value)
      const tagged = Object.entries(tags).map(([name, value]) => ` ${name}=${name.endsWith('Id') ? this.pidText(value) : value}`)
      if (time(updateTimestamp) !== 'set') throw new Error(`a ${state} record has update timestamp ${updateTimestamp}`)
      const times = `timeout=${timeoutMs} start=${time(startTimestamp)}`
      this.note('stored', `v${version} ${state} ${this.pidText(producerId)}/${epoch} ${partitionsText(topics)} ${times}${tagged.join('')}`)
    }
  }
}

const partitionErrors = (topics) =>
  list(topics.flatMap(({ name, partitions }) => partitions.map((it) => `${name}-${it.partitionIndex} ${error(it.errorCode)}`)))
