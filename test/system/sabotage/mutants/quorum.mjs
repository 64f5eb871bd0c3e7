// Bugs in the metadata quorum.
const quorum = (seeds, overrides) => ({ simulation: 'quorum', seeds, ...(overrides === undefined ? {} : { overrides }) })
const nodes = (seeds) => ({ simulation: 'quorum nodes', seeds })
const voterChanges = (seeds) => ({ simulation: 'quorum with voter changes', seeds })
const voterTests = { test: 'metadata/raft/voter-changes.test.ts' }
const stableMajority = { simulation: 'quorum with a stable majority', seeds: 30 }

const core = 'metadata/raft/core.ts'
const election = 'metadata/raft/election.ts'
const leader = 'metadata/raft/leader.ts'
const follower = 'metadata/raft/follower.ts'

/** @type {readonly import('../mutants.mjs').Mutant[]} */
export const quorumMutants = [
  {
    name: 'messages are sent before the vote is durable',
    history: 'Raft §5: a node that forgets its vote in a crash votes twice',
    rule: 'RAFT-3',
    edits: [
      {
        file: core,
        find: 'if (this.writes.stateIsDurable) this.effects.push(effect)\n    else this.held.push(effect)',
        replace: 'this.effects.push(effect)',
      },
      {
        file: core,
        find: "assert(reply.kind !== 'fetch' || reply.range === null || this.writes.stateIsDurable, 'a leader was elected with durable votes')",
        replace: '',
      },
    ],
    detectors: [quorum(500)],
  },
  {
    name: 'a node votes more than once in an epoch',
    history: 'Raft §5.2: two leaders of one epoch',
    rule: 'RAFT-3',
    edits: [
      {
        file: election,
        find: 'if (core.voted !== null) return sameReplica(core.voted, request.candidate) && request.candidate.id !== core.local.id\n',
        replace: '',
      },
    ],
    detectors: [quorum(100)],
  },
  {
    name: 'voters do not compare logs',
    history: 'Raft §5.4.1: the new leader lacks committed records',
    rule: 'RAFT-6',
    edits: [
      {
        file: election,
        find: 'return request.lastEpoch > last || (request.lastEpoch === last && request.lastOffset >= core.log.endOffset)',
        replace: 'return last >= 0 || request.epoch >= 0',
      },
    ],
    detectors: [quorum(100)],
  },
  {
    name: 'voters compare log lengths and ignore epochs',
    history: 'Raft §5.4.1: a long log of an old epoch beats a shorter one that has the committed records',
    rule: 'RAFT-6',
    edits: [
      {
        file: election,
        find: 'return request.lastEpoch > last || (request.lastEpoch === last && request.lastOffset >= core.log.endOffset)',
        replace: 'return last < 0 || request.lastOffset >= core.log.endOffset',
      },
    ],
    detectors: [quorum(500)],
  },
  {
    name: 'records of earlier epochs are committed by counting replicas',
    history: 'Raft figure 8: they may still be overwritten by a leader that never saw them',
    rule: 'RAFT-6',
    edits: [
      {
        file: leader,
        find: 'if (reached <= role.epochStart || !core.advanceHighWatermark(reached)) return',
        replace: 'if (!core.advanceHighWatermark(reached)) return',
      },
    ],
    detectors: [quorum(1000)],
  },
  {
    name: 'no pre-vote',
    history: 'KIP-996: an isolated node returns and deposes a healthy leader',
    rule: 'RAFT-13',
    edits: [
      {
        file: election,
        find: 'if (core.isOnlyVoter) return becomeCandidate(core, now)',
        replace: 'if (core.voters.majority > 0) return becomeCandidate(core, now)',
      },
    ],
    detectors: [stableMajority],
  },
  {
    name: 'a follower grants pre-votes while its leader is alive',
    history: 'KIP-996: the pre-vote checks only the log, so a one-way partition deposes one leader after another',
    rule: 'RAFT-13',
    edits: [{ file: election, find: "if (role.kind === 'follower' && !hasLostLeader(core, now, role)) return false", replace: '' }],
    detectors: [stableMajority],
  },
  {
    name: 'no check-quorum',
    history: 'KIP-595, KAFKA-15489: an isolated leader never resigns',
    rule: 'RAFT-14',
    edits: [
      {
        file: leader,
        find: 'if (core.isOnlyVoter) return NEVER\n  const silentAt = core.voters.reachedByMajority',
        replace: 'if (core.voters.majority > 0) return NEVER\n  const silentAt = core.voters.reachedByMajority',
      },
    ],
    detectors: [quorum(100)],
  },
  {
    name: 'a fetch acknowledges records that are not durable',
    history: 'KIP-595: a follower acknowledges records that it loses in a crash',
    rule: 'RAFT-8',
    edits: [
      {
        file: follower,
        find: 'const fetchOffset = core.writes.persistedOffset',
        replace: 'const fetchOffset = core.log.endOffset',
      },
    ],
    detectors: [quorum(100)],
  },
  {
    name: 'a leader counts itself before its own log is durable',
    history: 'The majority includes a log that exists only in a page cache',
    rule: 'RAFT-8',
    edits: [
      {
        file: leader,
        find: 'return id === core.local.id ? core.writes.persistedOffset',
        replace: 'return id === core.local.id ? core.log.endOffset',
      },
    ],
    detectors: [quorum(100)],
  },
  {
    name: 'truncation does not lower the persisted offset',
    history: 'Rewritten records count as durable because the truncated ones were',
    rule: 'RAFT-8',
    edits: [{ file: 'metadata/raft/writes.ts', find: 'this.persistedEnd = Math.min(this.persistedEnd, endOffset)\n', replace: '' }],
    detectors: [quorum(500)],
  },
  {
    name: 'a voter truncates by offset and ignores epochs',
    history: 'KIP-101 in the quorum: truncation must use epochs',
    rule: 'RAFT-12',
    edits: [
      {
        file: 'metadata/raft/log-shape.ts',
        find: 'return own.epoch === from.epoch ? Math.min(own.offset, from.offset) : own.offset',
        replace: 'return own.epoch === from.epoch ? from.offset : Math.min(from.offset, this.end)',
      },
    ],
    detectors: [quorum(500)],
  },
  {
    name: 'the quorum leader compares the follower’s offset and ignores its epoch',
    history: 'KIP-595: logs that diverge in epoch but not in length count as equal',
    rule: 'RAFT-5',
    edits: [
      {
        file: 'metadata/raft/log-shape.ts',
        find: 'if (end.epoch !== epoch || end.offset < offset) return',
        replace: "if (this.end >= offset) return { kind: 'valid' }\n    if (this.end < offset) return",
      },
    ],
    detectors: [quorum(200)],
  },
  {
    name: 'a voter truncates its metadata log within a batch',
    history: 'Found by simulation: restored voters repeat an epoch with shorter batches, and a returning voter fails an assertion',
    rule: 'D-2',
    edits: [{ file: 'metadata/quorum/raft-node.ts', find: 'this.log.endOfBatchSplitAt(effect.endOffset)', replace: 'null' }],
    detectors: [{ test: 'metadata/quorum/raft-node.test.ts' }],
  },
  {
    name: 'the quorum leader accepts a fetch from before the start of its last fetched epoch',
    history: 'Found by simulation: a restored voter keeps the record that it wrote as a second leader of an epoch, and never catches up',
    rule: 'D-2',
    edits: [{ file: 'metadata/raft/log-shape.ts', find: 'const ownEpoch = this.epochBefore(offset)', replace: 'const ownEpoch = epoch' }],
    detectors: [{ test: 'metadata/raft/raft.test.ts' }],
  },
  {
    name: 'the quorum leader accepts fetches from any epoch',
    history: 'KIP-595: a fetch from another epoch advances the high watermark',
    rule: 'RAFT-6',
    edits: [
      {
        file: leader,
        find: "if (epoch < core.epoch) return 'FENCED_LEADER_EPOCH'\n  if (epoch > core.epoch) return 'UNKNOWN_LEADER_EPOCH'\n",
        replace: '',
      },
    ],
    detectors: [quorum(1000), { test: 'metadata/raft/raft.test.ts' }],
  },
  {
    name: 'a majority is half of the voters',
    history: 'Raft §5.2: two majorities elect two leaders',
    rule: 'RAFT-1',
    edits: [
      {
        file: 'metadata/raft/voters.ts',
        find: 'this.majority = Math.floor(voters.length / 2) + 1',
        replace: 'this.majority = Math.max(1, Math.floor(voters.length / 2))',
      },
    ],
    detectors: [quorum(50)],
  },
  {
    name: 'a leader does not step down when it sees a higher epoch',
    history: 'Raft §5.1: two active controllers',
    rule: 'RAFT-16',
    edits: [
      {
        file: election,
        find: 'if (leader === NO_NODE) core.becomeUnattached(core.electionRoundEnds(now), now + core.timing.retryBackoffMs)\n    else follow(core, now)',
        replace:
          "if (leader !== NO_NODE) follow(core, now)\n    else if (core.role.kind !== 'leader') core.becomeUnattached(core.electionRoundEnds(now), now + core.timing.retryBackoffMs)",
      },
    ],
    detectors: [quorum(100)],
  },
  {
    name: 'a reformatted voter votes for its former directory',
    history: 'KIP-853: a voter that lost its disk votes twice in one epoch, and for a log that lacks committed records',
    rule: 'RAFT-17',
    edits: [
      { file: election, find: '(recipient.id !== core.local.id || !isLocal(core, recipient))', replace: 'recipient.id !== core.local.id' },
    ],
    detectors: [voterChanges(500)],
  },
  {
    name: 'the fetches of a reformatted voter count towards the high watermark',
    history: 'KIP-853: the old and the new directory of a node both count',
    rule: 'RAFT-17',
    edits: [{ file: leader, find: 'if (core.voters.has(replica)) return role', replace: 'if (core.voters.hasId(replica.id)) return role' }],
    detectors: [voterChanges(200)],
  },
  {
    name: 'a reformatted voter fetches as a static voter',
    history: 'A stale leader from before the upgrade of kraft.version counts voters by id alone',
    rule: 'RAFT-17',
    edits: [{ file: follower, find: 'core.isController && core.knownVoters === null ?', replace: 'core.isController && core.epoch < 0 ?' }],
    detectors: [voterTests],
  },
  {
    name: 'a reformatted voter votes as a static voter',
    history: 'A candidate that missed the upgrade of kraft.version counts voters by id alone',
    rule: 'RAFT-17',
    edits: [{ file: election, find: 'if (!core.isVoter || !core.voters.hasId(request.candidate.id)) return false', replace: '' }],
    detectors: [voterTests],
  },
  {
    name: 'a voter change starts before the previous one is committed',
    history: 'Ongaro \u00a74.1: two changes together can create disjoint majorities',
    rule: 'RAFT-11',
    edits: [
      {
        file: 'metadata/raft/voter-changes.ts',
        find: 'role.change !== null || !core.history.isCommitted(core.highWatermark)',
        replace: 'role.change !== null',
      },
    ],
    detectors: [voterChanges(300)],
  },
  {
    name: 'a leader changes the voters before it commits in its epoch',
    history: 'raft-dev 2015: changes of two leaders compete, and one overwrites committed records',
    rule: 'RAFT-11',
    edits: [{ file: 'metadata/raft/voter-changes.ts', find: 'if (!role.established) return {', replace: 'if (role.epoch < 0) return {' }],
    detectors: [voterChanges(300)],
  },
  {
    name: 'truncation keeps an uncommitted voter set',
    history: 'Ongaro \u00a74.1: a node must fall back to the previous set in its log',
    rule: 'RAFT-11',
    edits: [{ file: follower, find: 'core.changeHistory((history) => history.truncate(to))', replace: '' }],
    detectors: [voterChanges(500)],
  },
  {
    name: 'a fetched snapshot does not replace the voter set',
    history: 'KIP-853: the VotersRecords before a snapshot exist only in the snapshot',
    rule: 'RAFT-11',
    edits: [{ file: follower, find: 'core.changeHistory((history) => history.replaceWith(snapshotId.offset, voters))', replace: '' }],
    detectors: [voterChanges(100)],
  },
  {
    name: 'a voter is not electable while its removal is uncommitted',
    history: 'Ongaro \u00a74.2.2: the only log with the removal cannot win, and denies its vote to the others',
    rule: 'RAFT-15',
    edits: [
      {
        file: core,
        find: 'return this.isController && !this.history.isCommitted(this.highWatermark) && this.history.previous.has(this.local)',
        replace: 'return false',
      },
    ],
    detectors: [voterChanges(300), voterTests],
  },
  {
    name: 'quorum-state is renamed without an fsync of its directory',
    history: 'On ext4, a power loss restores the previous file and so loses the vote (S-7, measured)',
    rule: 'RAFT-2',
    edits: [
      {
        file: 'metadata/quorum/quorum-storage.ts',
        find: 'this.ports.disk.replaceSmallSync(`${this.directory}/${quorumStateFileName}`, formatQuorumState(state, voters))',
        replace:
          'const path = `${this.directory}/${quorumStateFileName}`\nconst file = this.ports.disk.open(path + ".tmp", { create: true })\nfile.truncate(0)\nfile.write(0, [Buffer.from(formatQuorumState(state, voters))])\nfile.syncNow()\nfile.close()\nthis.ports.disk.rename(path + ".tmp", path)',
      },
    ],
    detectors: [nodes(200)],
  },
  {
    name: 'quorum-state is written in place',
    history: 'A power loss leaves a partial or empty file, and the node does not start',
    rule: 'RAFT-2',
    edits: [
      {
        file: 'metadata/quorum/quorum-storage.ts',
        find: 'this.ports.disk.replaceSmallSync(`${this.directory}/${quorumStateFileName}`, formatQuorumState(state, voters))',
        replace:
          'const file = this.ports.disk.open(`${this.directory}/${quorumStateFileName}`, { create: true })\nfile.truncate(0)\nfile.write(0, [Buffer.from(formatQuorumState(state, voters))])\nfile.syncNow()\nfile.close()',
      },
    ],
    detectors: [nodes(200)],
  },
  {
    name: 'the metadata log is acknowledged without an fsync',
    history: 'KIP-595 requires an fsync before a fetch acknowledges; otherwise records that are only in page caches count as committed',
    rule: 'RAFT-8',
    edits: [{ file: 'metadata/quorum/quorum-storage.ts', find: 'await this.log.flush()', replace: '' }],
    detectors: [nodes(200)],
  },
  {
    name: 'a vote is not persisted',
    history: 'A restarted node votes for another candidate in the same epoch',
    rule: 'RAFT-2',
    edits: [
      {
        file: 'metadata/quorum/quorum-storage.ts',
        find: 'if (this.unwrittenState !== null) this.writeState(this.unwrittenState)',
        replace: '',
      },
    ],
    detectors: [nodes(200)],
  },
  {
    name: 'a snapshot is renamed before its fsync',
    history: 'KIP-630: after a power loss, the log starts with an empty snapshot',
    rule: 'RAFT-10',
    edits: [{ file: 'metadata/quorum/snapshot-file.ts', find: '    await synced(file.sync(), writing)\n', replace: '' }],
    detectors: [nodes(300)],
  },
  {
    name: 'a snapshot is written between two batches that were committed together',
    history: 'Found by simulation: the snapshot contains records that the quorum has not delivered, and the active controller crashes',
    rule: 'RAFT-10',
    edits: [
      {
        file: 'controller/controller-snapshots.ts',
        find: 'appliedOffset === committedOffset && committedOffset === this.quorum.highWatermark',
        replace: 'appliedOffset === this.quorum.highWatermark',
      },
    ],
    detectors: [{ test: 'controller/controller-snapshots.test.ts' }],
  },
  {
    name: 'a controller keeps running after its log has failed',
    history: 'Found by simulation: a connection handles the disk error as a request error, and the controller then rejects all votes',
    rule: 'RAFT-15',
    edits: [
      { file: 'controller/controller-node.ts', find: 'onFailure: (error) => this.failProcess(error)', replace: 'onFailure: () => {}' },
    ],
    detectors: [{ test: 'controller/controller-failure.test.ts' }],
  },
  {
    name: 'a voter arms its timer for a rounding error',
    history:
      'Found by simulation: after a blocking fsync, the remaining delay is too small to advance the clock, and the timer fires forever',
    rule: 'RAFT-19',
    edits: [{ file: 'metadata/quorum/raft-node.ts', find: 'isRoundingError ? 1 : delayMs', replace: 'delayMs' }],
    detectors: [{ test: 'metadata/quorum/raft-node.test.ts' }],
  },
  {
    name: 'health takes a removed disk for the successor of a voter',
    history: 'Found by a runbook test: the leader lists the removed disk as a caught-up observer, so health does not name a second cluster',
    rule: 'RAFT-17',
    edits: [
      {
        file: 'admin/health/voter-state.ts',
        find: ' && (observer.lastFetchAgoMs ?? Infinity) < (voter.lastFetchAgoMs ?? Infinity)',
        replace: '',
      },
    ],
    detectors: [{ test: 'admin/health/voter-state.test.ts' }],
  },
]
