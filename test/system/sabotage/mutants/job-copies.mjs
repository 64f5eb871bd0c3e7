// Bugs in the leader's choice of where a released job waits, and in its copies.

/** @type {readonly import('../mutants.mjs').Mutant[]} */
export const jobCopyMutants = [
  {
    name: 'a failed copy completes its job',
    history: 'An unavailable timer topic loses jobs',
    rule: 'Q-11',
    edits: [
      {
        file: 'coordinators/share/partition/share-partition.ts',
        find: "if (outcome === 'stored') this.transition",
        replace: "if (outcome !== 'uncopyable') this.transition",
      },
    ],
    detectors: [{ test: 'coordinators/share/partition/model.test.ts' }],
  },
  {
    name: "a new leader's back-off ignores earlier copies",
    history: 'A job returns early after a failover',
    rule: 'Q-12',
    edits: [
      {
        file: 'coordinators/share/partition/share-partition.ts',
        find: 'range.waitingSince = waitStartOf(range, this.settings)',
        replace: '',
      },
    ],
    detectors: [{ test: 'coordinators/share/partition/model.test.ts' }],
  },
  {
    name: 'due retries always precede new jobs',
    history: 'Slow failures starve healthy jobs',
    rule: 'Q-13',
    edits: [
      {
        file: 'coordinators/share/partition/share-partition.ts',
        find: 'return hasOnlyRetries &&',
        replace: 'return false &&',
      },
    ],
    detectors: [{ test: 'coordinators/share/partition/retries.test.ts' }],
  },
  {
    name: "the leader's copies are not idempotent",
    history: 'Each lost response adds a job',
    rule: 'Q-11',
    edits: [{ file: 'broker/share/copies/job-copier.ts', find: '{ producerId: producer.id, producerEpoch, baseSequence }', replace: '{}' }],
    detectors: [{ test: 'broker/cluster-tests/queues/job-copies.test.ts' }],
  },
  {
    name: 'a copy reuses the sequence of an abandoned batch',
    history: 'The log drops the job as a duplicate',
    rule: 'Q-11',
    edits: [
      {
        file: 'broker/share/copies/job-copier.ts',
        find: 'producerEpoch: producerEpoch + 1, baseSequence: 0',
        replace: 'producerEpoch, baseSequence',
      },
    ],
    detectors: [{ test: 'broker/cluster-tests/queues/job-copies.test.ts' }],
  },
  {
    name: 'the leader copies jobs during a purge',
    history: 'Jobs that loop with RetryJob survive the purge',
    rule: 'Q-15',
    edits: [
      { file: 'broker/share/copies/job-copier.ts', find: 'if (this.deps.timers.isPaused(this.queue)) return problems.paused', replace: '' },
    ],
    detectors: [{ test: 'broker/cluster-tests/queues/job-copies.test.ts' }],
  },
]
