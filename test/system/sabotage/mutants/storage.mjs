// Bugs in storage: crash recovery, truncation, retention and compaction.
const log = (seeds) => ({ simulation: 'log', seeds })
const compaction = [{ test: 'log/compaction/model.test.ts' }, { test: 'log/compaction/crash.test.ts' }]
const disturbed = [...compaction, { test: 'log/compaction/concurrent-changes.test.ts' }, { test: 'log/compaction/cleaner.test.ts' }]

const localLog = 'log/local-log.ts'
const loader = 'log/log-loader.ts'
const damage = 'log/recovery/crash-damage.ts'
const producers = 'log/producers/producer-state.ts'
const filter = 'log/compaction/batch-filter.ts'
const plan = 'log/compaction/cleaning-plan.ts'

/** @type {readonly import('../mutants.mjs').Mutant[]} */
export const storageMutants = [
  {
    name: 'the cleaner takes a failed rollback of its own file for a bug',
    history: 'The operator of a failing disk would be asked for a bug report',
    rule: 'S-10',
    edits: [{ file: 'log/compaction/segment-rewriter.ts', find: 'error instanceof UndoError ? error.disk : error', replace: 'error' }],
    detectors: [{ test: 'log/compaction/cleaner.test.ts' }],
  },
  {
    name: 'recovery does not verify CRCs',
    history: 'Torn writes: a power loss leaves some sectors of the last write, and old data in the others',
    rule: 'S-1',
    edits: [{ file: 'log/recovery/recover-segment.ts', find: 'checkCrc: true', replace: 'checkCrc: false' }],
    detectors: [log(500)],
  },
  {
    name: 'a crash is treated as a clean shutdown',
    history: 'Stale indexes, epochs and producer state are used, and the torn tail is served',
    rule: 'S-1',
    edits: [
      { file: loader, find: 'if (!seemsCleanlyClosed(facts)) return planScan(facts)', replace: '' },
      {
        file: 'log/recovery/scan-plan.ts',
        find: "if (end.problem !== null) return 'unexpected-end'",
        replace: "if (end.position >= 0) return 'confirmed'",
      },
    ],
    detectors: [log(300)],
  },
  {
    name: 'a flush does not fsync the directory',
    history: 'Without a directory fsync after a create or rename, a power loss drops the whole segment (S-7)',
    rule: 'S-1',
    edits: [{ file: localLog, find: '  await disk.syncDirectory(this.directory)\n', replace: '' }],
    detectors: [log(500)],
  },
  {
    name: 'a flush marks data durable without an fsync',
    history: 'The recovery point runs ahead of the disk',
    rule: 'S-1',
    edits: [{ file: localLog, find: 'paths: [grown.logPath] }', replace: 'paths: [] }' }],
    detectors: [log(300)],
  },
  {
    name: 'a failed fsync is retried',
    history: 'PostgreSQL’s fsyncgate, 2018: the kernel marks unwritten pages clean, so the next fsync succeeds',
    rule: 'S-6',
    edits: [
      {
        file: localLog,
        find: '      if (error instanceof DiskError && !isHarmless) this.fail(error)\n      throw error\n    } finally {',
        replace: '  } finally {',
      },
    ],
    detectors: [log(300)],
  },
  {
    name: 'recovery truncates invalid batches after a process crash too',
    history: 'The page cache survives a process crash, so an invalid batch is corruption of records that the cluster relies on',
    rule: 'S-5',
    edits: [{ file: damage, find: "if (facts.hasAllWrites) return 'torn-or-corrupt'", replace: '' }],
    detectors: [{ test: 'log/torn-write.test.ts' }],
  },
  {
    name: 'corruption is truncated like a torn tail',
    history: 'Protocol-aware recovery (FAST ’18): one flipped bit in the middle of a log silently drops all later records',
    rule: 'S-5',
    edits: [
      { file: damage, find: 'facts.logEndOffset < facts.recoveryPoint', replace: 'false' },
      { file: damage, find: 'Math.max(logEndOffset, logStartOffset) < recoveryPoint', replace: 'false' },
    ],
    detectors: [log(500)],
  },
  {
    name: 'a follower appends without verifying CRCs',
    history: 'One corrupt replica corrupts all others (NATS, Jepsen 2025)',
    rule: 'S-4',
    edits: [
      {
        file: 'log/append-plan.ts',
        find: 'if (!crcVerified && !batchCrcIsValid(records, at, header.sizeBytes))',
        replace: 'if (header.sizeBytes < 0)',
      },
    ],
    detectors: [log(100)],
  },
  {
    name: 'a follower appends batches of an epoch later than its fetch epoch',
    history: 'KAFKA-18723: the next leader’s records arrive in a response from the previous leader',
    rule: 'REP-5',
    edits: [
      {
        file: 'log/append-plan.ts',
        find: 'if (header.leaderEpoch > maxEpoch) {',
        replace: 'if (header.leaderEpoch > maxEpoch + 1_000_000) {',
      },
    ],
    detectors: [{ test: 'log/partition-log.test.ts' }],
  },
  {
    name: 'a truncation does not lower the recovery point',
    history: 'After the next crash, recovery skips a range that was rewritten but not flushed',
    rule: 'S-1',
    edits: [{ file: localLog, find: '  this.options.beforeLoweringRecoveryPoint?.(offset)\n', replace: '' }],
    detectors: [log(500)],
  },
  {
    name: 'truncation does not reload the producer state',
    history: 'Sequences of truncated records make later batches look like duplicates or leave gaps',
    rule: 'REP-12',
    edits: [
      {
        file: localLog,
        find: '    this.reloadProducers()\n    if (isAtBase)',
        replace: '    if (isAtBase)',
      },
    ],
    detectors: [log(200)],
  },
  {
    name: 'recovery restores the producer state from the last snapshot only',
    history: 'A duplicate is accepted after a leader change, because the appends after the snapshot were forgotten',
    rule: 'REP-12',
    edits: [{ file: 'log/recovery/recovered-log.ts', find: 'append === null ? null : this.producers.apply(append)', replace: 'null' }],
    detectors: [log(200)],
  },
  {
    name: 'truncation leaves epochs in the leader epoch cache',
    history: 'The cache lists epochs that the log does not have, so followers truncate too little',
    rule: 'REP-9',
    edits: [
      {
        file: 'log/leader-epoch-cache.ts',
        find: 'return this.dropWhileLast((entry) => entry.startOffset >= endOffset)',
        replace: 'return endOffset < 0',
      },
    ],
    detectors: [log(200)],
  },
  {
    name: 'sequences do not wrap',
    history: 'After sequence 2,147,483,647, the producer is out of order forever',
    rule: 'REP-12',
    edits: [{ file: producers, find: '|| (append.baseSequence === 0 && last === sequenceMax)', replace: '' }],
    detectors: [log(300)],
  },
  {
    name: 'sequences do not wrap within a batch',
    history: 'The last sequence of a batch overflows int32',
    rule: 'REP-12',
    edits: [{ file: producers, find: 'return (((sequence + by) % ring) + ring) % ring', replace: 'return sequence + by + ring - ring' }],
    detectors: [log(300)],
  },
  {
    name: 'retention deletes records above the high watermark',
    history: 'The leader deletes records before the followers have fetched them',
    rule: 'S-9',
    edits: [
      {
        file: 'log/partition-log.ts',
        find: 'if (local.segmentEnd(0) > highWatermark) break',
        replace: 'if (local.segmentEnd(0) > local.logEndOffset) break',
      },
    ],
    detectors: [{ test: 'log/partition-log.test.ts' }, { test: 'log/bounds.test.ts' }],
  },
  {
    name: 'the first compaction removes tombstones',
    history: 'KIP-534, KAFKA-8522: a lagging consumer never learns that the key was deleted',
    rule: 'S-10',
    edits: [
      {
        file: filter,
        find: 'if (cursor.valueLength >= 0 || !this.retention.isExpired) return true',
        replace: 'if (cursor.valueLength >= 0) return true',
      },
    ],
    detectors: compaction,
  },
  {
    name: 'tombstones are removed before delete.retention.ms has passed',
    history: 'KIP-534: their retention counts from the append, not from the first compaction',
    rule: 'S-10',
    edits: [
      {
        file: filter,
        find: 'horizon = this.rules.now + this.rules.deleteRetentionMs',
        replace: 'horizon = this.header.maxTimestamp + this.rules.deleteRetentionMs',
      },
    ],
    detectors: compaction,
  },
  {
    name: 'compaction removes the last record of a key',
    history: 'An off-by-one error in the offset comparison',
    rule: 'S-10',
    edits: [{ file: filter, find: 'if (offset < rules.map.lastOffsetOf(', replace: 'if (offset <= rules.map.lastOffsetOf(' }],
    detectors: compaction,
  },
  {
    name: 'compaction removes records beyond the offset map',
    history: 'The offset map filled up before the end of the segment',
    rule: 'S-10',
    edits: [
      {
        file: filter,
        find: 'if (offset > rules.map.latestOffset) return true',
        replace: 'if (offset > rules.map.latestOffset) return false',
      },
    ],
    detectors: disturbed,
  },
  {
    name: 'uncommitted records are compacted',
    history: 'If a failover truncates a key’s last value, the previous value is lost too',
    rule: 'S-10',
    edits: [
      {
        file: plan,
        find: 'log.lastStableOffset(highWatermark)',
        replace: 'Math.max(highWatermark, log.logEndOffset)',
      },
    ],
    detectors: disturbed,
  },
  {
    name: 'compaction deletes the old segments before it swaps in the new one',
    history: 'A crash in between leaves neither',
    rule: 'S-10',
    edits: [
      {
        file: localLog,
        find: "    const swap = cleaned.renamed(disk, '.swap')\n      for (const segment of [...old].reverse()) segment.remove(disk)\n",
        replace: "    for (const segment of [...old].reverse()) segment.remove(disk)\n      const swap = cleaned.renamed(disk, '.swap')\n",
      },
    ],
    detectors: compaction,
  },
  {
    name: 'a truncation takes the wrap-around of a sequence for the first batch of its producer',
    history: 'Found by simulation: the replica forgot the producer, and would append a retry of its last batch again',
    rule: 'REP-12',
    edits: [{ file: 'log/producers/producer-state.ts', find: ' || first.lastOffset < appliedFrom', replace: '' }],
    detectors: [{ test: 'log/producers/producer-state.test.ts' }],
  },
]
