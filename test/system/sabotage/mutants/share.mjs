// Bugs in share groups: the share-partition and the share coordinator.
const partition = 'coordinators/share/partition/share-partition'
const coordinator = 'coordinators/share/state/share-state-machine'

/** One edit of a module, which the module's own unit tests must detect. */
const edit = (module, find, replace) => ({ edits: [{ file: `${module}.ts`, find, replace }], detectors: [{ test: `${module}.test.ts` }] })

/** @type {readonly import('../mutants.mjs').Mutant[]} */
export const shareMutants = [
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
    ...edit(partition, 'range.state !== RecordState.ACQUIRED || range.memberId !== memberId', 'range.state !== RecordState.ACQUIRED'),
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
    ...edit(partition, 'range.deliveryCount >= this.settings.deliveryCountLimit', 'range.deliveryCount > this.settings.deliveryCountLimit'),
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
    ...edit(coordinator, 'if (leaderEpoch <= state.leaderEpoch) return { reply }', 'return { reply }'),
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
]
