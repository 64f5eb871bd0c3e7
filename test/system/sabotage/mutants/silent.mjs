// Bugs in the handling of silent disk corruption.
const cluster = (seeds) => ({ simulation: 'cluster', seeds, overrides: silent })
const silent = {
  faults: ['corrupt', 'misdirected', 'misdirected', 'killAll'],
  durable: false,
  nodes: 3,
  classicMembers: 0,
  consumerMembers: 0,
  hasAdmin: false,
  healsInTwoSteps: false,
  pauseMsMax: 900,
}
const index = [{ test: 'log/corrupt-index.test.ts' }]

/** @type {readonly import('../mutants.mjs').Mutant[]} */
export const silentMutants = [
  {
    name: 'batches read from disk are served without a CRC check',
    history: 'A broker that does not verify reads serves corrupt data',
    rule: 'S-4',
    edits: [
      {
        file: 'log/log-reader.ts',
        find: "sums.upTo(end) ? epochMismatch(header, start) : 'CRC-32C does not match'",
        replace: 'epochMismatch(header, start)',
      },
    ],
    detectors: [{ ...cluster(300), overrides: { ...silent, scrubMs: 8_000, readers: 3 } }],
  },
  {
    name: 'the scrubber ignores corruption',
    history: 'Latent sector errors: unread data goes bad on one disk, and then on the next',
    rule: 'S-4',
    edits: [{ file: 'log/scrubbing/scrubber.ts', find: 'checkCrc: true', replace: 'checkCrc: false' }],
    detectors: [cluster(40)],
  },
  {
    name: 'a cleanly closed log takes its end offset from its last batch',
    history: 'No checksum covers a batch’s offset, so one flipped bit moves the log end offset',
    rule: 'S-4',
    edits: [{ file: 'log/recovery/scan-plan.ts', find: 'end.nextOffset !== recoveryPoint', replace: 'false' }],
    detectors: [{ test: 'log/misdirected-write.test.ts' }],
  },
  {
    name: 'a log that cannot open on a full disk counts as lost',
    history:
      'Found by simulation: the last ISR member starts on a full disk and is treated as having lost data, so the partition stays offline',
    rule: 'REP-15',
    edits: [
      {
        file: 'broker/log-dirs/log-loading.ts',
        find: 'return failed.every(({ error }) => isOutOfSpace(error))',
        replace: 'return failed.length === 0 && !failed.some(({ error }) => isOutOfSpace(error))',
      },
    ],
    detectors: [{ test: 'broker/log-tasks/full-disks.test.ts' }],
  },
  {
    name: 'a negative leader epoch skips the epoch check',
    history: 'Found by simulation: the sign bit of an epoch, which no checksum covers, flips, and the batch is served',
    rule: 'S-4',
    edits: [
      {
        file: 'log/scrubbing/scrubber.ts',
        find: 'if (epoch >= 0 && epoch !== header.leaderEpoch)',
        replace: 'if (epoch >= 0 && header.leaderEpoch >= 0 && epoch !== header.leaderEpoch)',
      },
      {
        file: 'log/log-reader.ts',
        find: 'if (epoch < 0 || header.leaderEpoch === epoch) return null',
        replace: 'if (epoch < 0 || header.leaderEpoch < 0 || header.leaderEpoch === epoch) return null',
      },
    ],
    detectors: [{ test: 'broker/log-tasks/corruption.test.ts' }],
  },
  {
    name: 'an index entry may point beyond its segment',
    history: 'Found by simulation with misdirected writes: the read skipped the rest of the segment and returned later records',
    rule: 'S-4',
    edits: [
      {
        file: 'log/segments/lookup.ts',
        find: 'const isInvalid = entry === null || (entry.position > 0 && entry.position >= segment.size)',
        replace: 'const isInvalid = entry === null',
      },
    ],
    detectors: index,
  },
  {
    name: 'time index entries are not verified',
    history: 'A lookup by timestamp starts beyond the record that it should find',
    rule: 'S-4',
    edits: [
      {
        file: 'log/segments/lookup.ts',
        find: 'return read === header.length && exactInt64At(header, maxTimestampAtByte) === entry.timestamp ? entry : null',
        replace: 'return read === header.length ? entry : null',
      },
    ],
    detectors: index,
  },
  {
    name: 'a follower whose last epoch never existed must retry forever',
    history:
      'A flipped bit in a batch’s leader epoch, which no checksum covers, keeps a follower out of the ISR permanently, in Apache Kafka too',
    rule: 'REP-15',
    edits: [
      {
        file: 'broker/replication/truncation.ts',
        find: "return latest.epoch >= 0 && latest.epoch < lastFetchedEpoch ? latest : 'out of range'",
        replace: "return 'out of range'",
      },
    ],
    detectors: [{ test: 'broker/replication/truncation.test.ts' }],
  },
  {
    name: 'a voter votes although corruption has shortened its log',
    history: 'Protocol-aware recovery (FAST ’18): a voter that lost acknowledged records forms a majority with one that never had them',
    rule: 'RAFT-5',
    edits: [
      {
        file: 'metadata/raft/election.ts',
        find: 'isSupported && mayGrant(core, request) &&',
        replace: 'isSupported &&',
      },
    ],
    detectors: [{ simulation: 'quorum', seeds: 1000 }],
  },
  {
    name: 'a read skips an emptied segment',
    history: 'Found by simulation: a disk loses the only write to a segment, and readers take the empty file for a gap in the offsets',
    rule: 'S-4',
    edits: [
      {
        file: 'log/log-reader.ts',
        find: 'if (start.isContiguous && next !== start.until)',
        replace: 'if (start.isContiguous && next !== start.until && until > start.position)',
      },
    ],
    detectors: [{ test: 'log/misdirected-write.test.ts' }],
  },
  {
    name: 'the scrubber skips an emptied segment',
    history: 'Found by simulation: a disk loses the only write to a segment, and the replica stays in the ISR without those records',
    rule: 'S-4',
    edits: [{ file: 'log/scrubbing/scrubber.ts', find: '    checkSegmentEnd(log, segment, 0, next, limit)\n', replace: '' }],
    detectors: [{ test: 'log/misdirected-write.test.ts' }],
  },
]
