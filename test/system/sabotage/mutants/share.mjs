// Bugs in share groups: the share-partition, the share coordinator, and the queue features with their worker.
const partition = 'coordinators/share/partition/share-partition'
const acknowledgement = 'coordinators/share/partition/acknowledgement'
const coordinator = 'coordinators/share/state/share-state-machine'

/** One edit of a module, which the module's own unit tests must detect. */
const edit = (module, find, replace) => ({ edits: [{ file: `${module}.ts`, find, replace }], detectors: [{ test: `${module}.test.ts` }] })

/** One edit, which the consumers of a group without a delivery limit must detect. */
const unlimited = (module, find, replace) => ({
  ...edit(module, find, replace),
  detectors: [{ test: 'coordinators/share/partition/unlimited-retries.test.ts' }],
})

const queue = {
  consumers: 0,
  workers: 2,
  concurrency: 4,
  uptimeMs: 4_000,
  disruptions: ['close', 'crash', 'freeze'],
  failureProbability: 0.3,
  deliveryCountLimit: 5,
  maxRecordLocks: 2_000,
  updatesPerSnapshot: 20,
  createsDeadLetterTopicLate: false,
  backoffMs: 400,
  backoffMsMax: 1_200,
  deliveryDelayMs: 200,
  finishedRetentionMs: 0,
}

/** One edit, which the share simulation must detect. */
const simulated = (module, find, replace, overrides = {}, seeds = 20) => ({
  edits: [{ file: `${module}.ts`, find, replace }],
  detectors: [{ simulation: 'cluster', seeds, overrides: { workload: 'share', share: queue, partitions: 1, ...overrides } }],
})

/** @type {readonly import('../mutants.mjs').Mutant[]} */
export const shareMutants = [
  {
    name: 'a default group has a delivery limit',
    history: 'As in Kafka: an outage of a database drops every record that is delivered during it',
    rule: 'Q-1',
    ...edit('broker/share/share-settings', '(deadLetters ? kafkaDeliveryCountLimit : null)', 'kafkaDeliveryCountLimit'),
  },
  {
    name: 'a default group stores any delivery count',
    history: 'The count overflows its int16, and the state can no longer be written',
    rule: 'Q-6',
    ...unlimited(partition, 'Math.min(range.deliveryCount, storedDeliveryCountMax)', 'range.deliveryCount'),
  },
  {
    name: 'a default group delivers all due retries first',
    history: 'Records that keep failing starve the new ones',
    rule: 'Q-6',
    ...unlimited(partition, 'if (this.isUnlimited) return acquired.some(isRetry)', ''),
  },
  {
    name: 'a default group retries the lowest offset first',
    history: 'A slow consumer never gets past the records that keep failing',
    rule: 'Q-6',
    ...unlimited(partition, 'this.isUnlimited ? oldestRetry', 'false ? oldestRetry'),
  },
  {
    name: 'a default group has no back-off after a closed session',
    history: 'A record that makes its consumer exit is the first one after every restart',
    rule: 'Q-6',
    ...unlimited(partition, "cause === 'closed' && this.isUnlimited", 'false'),
  },
  {
    name: 'a default group never shrinks a redelivery',
    history: 'A whole batch fails with one of its records for ever',
    rule: 'Q-6',
    ...unlimited('coordinators/share/partition/acquisition', '=== Infinity ? kafkaDeliveryCountLimit', '=== Infinity ? Infinity'),
  },
  {
    name: 'a release archives the record',
    history: 'A record that fails once is lost without a dead letter',
    rule: 'Q-1',
    ...edit(partition, 'range.lastOffset < this.logStartOffset ? RecordState.ARCHIVED : RecordState.AVAILABLE', 'RecordState.ARCHIVED'),
  },
  {
    name: 'the first start offset is not stored before a delivery',
    history: 'As in Kafka 4.3: the next leader applies `latest` again and skips records',
    rule: 'Q-1',
    ...edit(partition, 'this.startOffsetStored = loaded.startOffsetStored', 'this.startOffsetStored = true'),
  },
  {
    name: 'a member can acknowledge the records of another',
    history: 'A late release frees a record that its next holder is processing',
    rule: 'Q-2',
    ...edit(acknowledgement, 'range.state !== RecordState.ACQUIRED || range.memberId !== memberId', 'range.state !== RecordState.ACQUIRED'),
  },
  {
    name: 'a renewal does not extend the lock',
    history: 'A second consumer gets a record that takes long to process',
    rule: 'Q-2',
    ...edit(partition, 'range.lockDeadline = now + this.settings.recordLockDurationMs', ''),
  },
  {
    name: 'an acknowledgement is confirmed before it is stored',
    history: 'The next leader delivers an accepted record again',
    rule: 'Q-3',
    ...edit(partition, "return changed ? { kind: 'pending', writeId: this.nextWriteId } : DONE", 'return DONE'),
  },
  {
    name: 'a failed state write counts as committed',
    history: 'Later writes omit its transitions, so memory and stored state disagree',
    rule: 'Q-3',
    ...edit(
      partition,
      'this.retryAt = now + WRITE_RETRY_BACKOFF_MS',
      'this.retryAt = now + WRITE_RETRY_BACKOFF_MS\nthis.committedWriteId = this.nextWriteId - 1',
    ),
  },
  {
    name: 'a new leader forgets pending dead letters',
    history: 'As in Kafka 4.3.1: a record never leaves the state Archiving',
    rule: 'Q-4',
    ...edit(partition, 'if (range.state === RecordState.ARCHIVING)\n', 'if (false)\n'),
  },
  {
    name: 'the delivery limit allows one more delivery',
    history: 'An off-by-one error',
    rule: 'Q-5',
    ...edit(
      partition,
      '&& attemptsOf(range) >= this.settings.deliveryCountLimit',
      '&& attemptsOf(range) > this.settings.deliveryCountLimit',
    ),
  },
  {
    name: 'a late write lowers the start offset',
    history: 'As in Kafka 4.3: accepted records return',
    rule: 'Q-3',
    ...edit(coordinator, 'isOutdated ? state : write', 'write'),
  },
  {
    name: 'a read does not fence earlier leaders',
    history: 'A deposed leader confirms the acceptance of a record that its successor delivers',
    rule: 'Q-3',
    ...edit(coordinator, 'if (leaderEpoch <= state.leaderEpoch && !addsLogEpochs) return { reply }', 'return { reply }'),
  },
  {
    name: 'a write with a higher state epoch is accepted',
    history: 'A deleted group moved the start offset of a new group with the same id',
    rule: 'Q-1',
    ...edit(coordinator, 'write.stateEpoch !== state.stateEpoch', 'write.stateEpoch < state.stateEpoch'),
  },
  {
    name: 'pruning passes a live snapshot',
    history: 'The next coordinator has no state for an idle share-partition',
    rule: 'Q-6',
    ...edit(coordinator, 'Math.min(pruneOffset, snapshotOffset)', 'Math.max(pruneOffset, snapshotOffset)'),
  },
  {
    name: 'a back-off does not double',
    history: 'A short outage of a database uses up all attempts',
    rule: 'Q-7',
    ...simulated('protocol/retry-backoff', '2 ** Math.min(attempt - 1, 64)', '1'),
  },
  {
    name: 'a back-off ignores its maximum',
    history: 'A job returns much later than the settings say',
    rule: 'Q-7',
    ...simulated('protocol/retry-backoff', 'Math.min(doubled, Math.max(retryBackoffMs, retryBackoffMaxMs))', 'doubled', {
      share: { ...queue, backoffMsMax: queue.backoffMs },
    }),
  },
  {
    name: 'a new leader forgets the back-offs',
    history: 'The stored state has no times',
    rule: 'Q-7',
    ...simulated(partition, 'loaded.restartsBackoffs === true', 'false', { faults: ['stop'] }),
  },
  {
    name: 'a future timestamp is not limited to the arrival time',
    history: 'One producer with a wrong clock holds a job back for as long as its error',
    rule: 'Q-6',
    ...simulated('broker/share/hosted-share-partition', 'arrivals.of(batch.lastOffset)', 'Infinity'),
  },
  {
    name: 'a delayed record is due at its timestamp',
    history: 'The topic setting has no effect',
    rule: 'Q-8',
    ...simulated('coordinators/share/partition/waiting-records', 'waitingSince + settings.deliveryDelayMs', 'waitingSince'),
  },
  {
    name: 'retention deletes records past the start offset of a share group',
    history: 'As in Kafka: jobs vanish while the workers are down',
    rule: 'Q-9',
    ...simulated('broker/share/unfinished/share-retention', 'it.progress?.finishedBelow ?? 0', 'Infinity'),
  },
  {
    name: 'a worker runs every job that it has fetched',
    history: 'Fetches from several brokers can bring more jobs than there are free slots',
    rule: 'Q-10',
    ...simulated('client/worker/worker', 'this.slots < this.options.concurrency && ', '', { partitions: 3 }),
  },
  {
    name: 'a worker does not signal a lost lock',
    history: 'Two handlers work on one job, and neither knows',
    rule: 'Q-10',
    ...simulated('client/worker/worker', 'job.abort(error)\n    this.deps.reporter.emit', 'this.deps.reporter.emit', {}, 80),
  },
  {
    name: 'a worker reports a failed acknowledgement as confirmed',
    history: 'The application believes that the job cannot run again',
    rule: 'Q-3',
    ...simulated('client/worker/worker', 'confirmed: error === null', 'confirmed: true'),
  },
]
