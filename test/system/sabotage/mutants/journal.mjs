// Bugs in the journal of a log directory: its replay, its checkpoints and the fencing of its entries.
const edit = (module, find, replace) => ({ file: `log/${module}.ts`, find, replace })

/** Edits that the simulation of the journal must detect. */
const simulated = (...edits) => ({ rule: 'S-11', edits, detectors: [{ simulation: 'journal', seeds: 200 }] })

/** An edit whose effect the loader often repairs, or that needs a rare crash point. */
const tested = (file, ...edits) => ({ rule: 'S-11', edits, detectors: [{ test: `log/journal/${file}.test.ts` }] })

/** @type {readonly import('../mutants.mjs').Mutant[]} */
export const journalMutants = [
  {
    name: 'replay trusts the bytes that a segment already has',
    history: 'A file can reach its new size without its new sectors',
    ...simulated(edit('journal/segment-replay', 'if (end <= position ||', 'if (end <= position || end <= segment.sizeBytes ||')),
  },
  {
    name: 'replay ignores the limit of a truncated segment',
    history: 'Truncated records return',
    ...tested('replay-fencing', edit('journal/segment-replay', '? marker.limitBytes :', '? Infinity :')),
  },
  {
    name: 'replay drops an entry that a truncation has shortened',
    history: 'One entry can hold batches on both sides of the limit',
    ...simulated(edit('journal/segment-replay', 'if (end <= position ||', 'if (end < position + entry.length ||')),
  },
  {
    name: 'replay accepts the marker of an earlier journal',
    history: "A deleted log keeps its markers, and receives another topic's records",
    ...tested('replay-fencing', edit('journal/marked-logs', 'it.id.salt === salt && ', '')),
  },
  {
    name: 'replay skips deleted logs',
    history: 'A restored topic lacks its last records',
    ...tested('replay-fencing', edit('journal/marked-logs', ' || isDeletedName(name)', '')),
  },
  {
    name: 'replay deletes the journal without an fsync of the segments',
    history: 'A second power loss takes the restored records',
    ...simulated(edit('journal/segment-replay', 'await this.sync(root, logs)', 'void 0')),
  },
  {
    name: 'replay does not fsync the removal of a segment and its marker',
    history: 'A power loss after a kill brings the segment back without its journaled records',
    ...tested('replay-fencing', edit('journal/segment-replay', 'this.hasRemovedSegments = true', '')),
  },
  {
    name: 'replay ignores the checksum of a group',
    history: 'A torn group overwrites records',
    ...tested('directory-journal', edit('journal/format', 'isIntact(group) ? group : null', 'group')),
  },
  {
    name: 'replay ignores the position of a group',
    history: 'Groups from the previous pass over the ring count as live',
    ...simulated(edit('journal/format', 'readUint64(head, groupAt.position) !== position', 'false')),
  },
  {
    name: 'damage is treated as a torn tail',
    history: 'A replica that has lost acknowledged records can lead',
    ...tested('replay', edit('journal/format', 'if (firstInvalid !== null)', 'if (false)')),
  },
  {
    name: 'a group is acknowledged without its fsync',
    history: 'The journal is no more durable than the segments',
    ...simulated(edit('journal/writer', '    await this.sync()\n    this.durableEnd', '    this.durableEnd')),
  },
  {
    name: 'the journal is used before meta.properties requires a replay',
    history: 'The next startup deletes the journal unread',
    ...simulated(edit('journal/version-guard', 'await file.sync()', '')),
  },
  {
    name: 'a journaled segment counts as fsynced',
    history: 'A checkpoint releases the only durable copy',
    ...simulated(
      edit(
        'local-log',
        '    this.flushed = Math.max(this.flushed, commit.target)',
        '    active.unsynced = active.size > size\n    this.flushed = Math.max(this.flushed, commit.target)',
      ),
    ),
  },
  {
    name: 'a journal checkpoint skips closed logs',
    history: 'A restored topic lacks its last records',
    ...tested('log-commit', edit('local-log', 'await this.syncClosedSegments()', '')),
  },
  {
    name: "a segment's marker is removed before its file",
    history: 'A power loss between the two leaves a segment with a hole',
    ...tested(
      'log-commit',
      edit('segments/segment', '  remove(disk: Disk): void {', '  remove(disk: Disk): void {\n    this.removeMarker()'),
    ),
  },
  {
    name: "a segment's marker outlasts its file",
    history: 'Replay writes old records into the next segment of that name',
    ...tested(
      'log-commit',
      edit('segments/segment', '      disk.remove(path)\n    }\n    this.removeMarker()', '      disk.remove(path)\n    }'),
    ),
  },
  {
    name: 'a journal entry follows a rolled segment that is not durable',
    history: 'A power loss leaves a hole before acknowledged records',
    rule: 'S-11',
    edits: [edit('local-log', ' || it.durableBytes < it.size', '')],
    detectors: [{ test: 'log/journal/log-commit.test.ts' }],
  },
  {
    name: 'the recovery point follows journaled commits during a flush',
    history: 'Recovery trusts indexes that were never fsynced',
    rule: 'S-11',
    edits: [edit('local-log', 'this.recoveryPointMax = this.recoveryPoint', '')],
    detectors: [{ test: 'log/journal/log-commit.test.ts' }],
  },
  {
    name: 'the journal erases space that it has reused',
    history: 'Zeros overwrite acknowledged records',
    rule: 'S-11',
    edits: [edit('journal/writer', 'Math.max(this.erasedEnd, this.writtenEnd - this.limits.capacityBytes)', 'this.erasedEnd')],
    detectors: [{ test: 'log/journal/directory-journal.test.ts' }],
  },
  {
    name: 'a retired journal keeps its entries',
    history: 'After a truncation and a power loss, the node would refuse to start',
    ...tested('directory-journal', edit('journal/directory-journal', 'await writer.checkpoint().catch(', 'await Promise.resolve().catch(')),
  },
  {
    name: 'a set-aside journal overwrites newer records',
    history: 'A partition has grown since its markers were copied',
    rule: 'S-11',
    edits: [edit('journal/replay', "replayFile(start, setAside.path, 'late')", "replayFile(start, setAside.path, 'current')")],
    detectors: [{ test: 'log/journal/replay.test.ts' }],
  },
  {
    name: 'a journal with unapplied entries is deleted',
    history: 'A partition that returns lacks its last records',
    rule: 'S-11',
    edits: [edit('journal/replay', 'absentSegments: unapplied.size', 'absentSegments: 0')],
    detectors: [{ test: 'log/journal/replay.test.ts' }],
  },
  {
    name: 'bytes outside the journal are trusted after a failed fsync',
    history: "PostgreSQL's lost writes after fsync errors",
    rule: 'S-11',
    edits: [edit('recovery/recover-segment', 'options.rewritesUnflushed !== true', 'true')],
    detectors: [{ test: 'log/directory/failed-sync.test.ts' }],
  },
  {
    name: 'a purge leaves its records in the journal',
    history: 'Erased personal data stays readable',
    rule: 'S-11',
    edits: [edit('log-directory', "checkpoint('erase')", "checkpoint('keep')")],
    detectors: [{ test: 'broker/cluster-tests/durability/durable-deletions.test.ts' }],
  },
  {
    name: 'a larger journal is used before its name is durable',
    history: 'A power loss brings the smaller ring back, without the last records',
    ...tested(
      'directory-journal',
      edit(
        'journal/directory-journal',
        'null\n    addVisibleName(disk, directory)\n    await disk.syncDirectory(directory)',
        'null\n    addVisibleName(disk, directory)',
      ),
    ),
  },
  {
    name: 'the journal stands in for a truncated segment before an offset gap',
    history: 'Truncated records return',
    ...tested('log-commit', edit('local-log', 'if (baseOffset > this.end) for', 'if (false) for')),
  },
  {
    name: 'only the first purge erases the journal',
    history: 'Erased personal data stays readable',
    ...tested('replay', edit('log-directory', 'this.erasedFromJournal = length', 'this.erasedFromJournal = Infinity')),
  },
  {
    name: 'a new log joins a running fsync before it uses the journal',
    history: "The fsync began before the log's directory existed",
    rule: 'S-11',
    edits: [edit('shared-runs', 'next = null\n      return work()', 'return work().finally(() => (next = null))')],
    detectors: [{ test: 'log/shared-runs.test.ts' }],
  },
  {
    name: 'bytes outside the journal are rewritten without a second check',
    history: 'The kernel evicts an unwritten page, and its old content counts as verified',
    rule: 'S-11',
    edits: [edit('segments/rewrite', '(await run(scan, file)).problem !== null', 'false')],
    detectors: [{ test: 'log/segments/rewrite.test.ts' }],
  },
]
