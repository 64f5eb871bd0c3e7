// Bugs in consumer groups, committed offsets and the coordinator runtime.
const groups = (seeds, kinds, overrides) => ({
  simulation: 'groups',
  seeds,
  overrides: { ...(kinds === undefined ? {} : { kinds }), ...overrides },
})
const classic = ['classic']
const consumer = ['consumer']
/** Brokers pause, and no other fault can remove a member. */
const frozen = {
  brokerFreezeEveryMs: 3000,
  resumesWithTimers: true,
  moveEveryMs: 0,
  brokerCrashEveryMs: 0,
  sessionTimeoutMs: 2000,
  heartbeatIntervalMs: 300,
}

const host = 'base/state-machine/state-machine-host.ts'
const reconcile = 'coordinators/groups/consumer/reconcile.ts'

/** @type {readonly import('../mutants.mjs').Mutant[]} */
export const groupsMutants = [
  {
    name: 'commits from an old generation are accepted',
    history: 'A zombie consumer that was removed from the group overwrites its successor’s commit',
    rule: 'G-1',
    edits: [
      {
        file: 'coordinators/groups/classic/classic-group.ts',
        find: 'if (generation !== this.generationId) return ErrorCode.ILLEGAL_GENERATION',
        replace: '',
      },
    ],
    detectors: [groups(100, classic)],
  },
  {
    name: 'commits without a generation are accepted for a group with members',
    history: 'A non-member overwrites the offsets of an active group',
    rule: 'G-1',
    edits: [
      {
        file: 'coordinators/groups/classic/classic-group.ts',
        find: 'if (generation < 0 && this.isEmpty) return ErrorCode.NONE',
        replace: 'if (generation < 0) return ErrorCode.NONE',
      },
    ],
    detectors: [groups(200)],
  },
  {
    name: 'commits from an old member epoch are accepted for any partition',
    history: 'KIP-1251 without its condition: a commit for a partition that the member received after that epoch, or has lost',
    rule: 'G-1',
    edits: [
      {
        file: 'coordinators/groups/consumer/consumer-group.ts',
        find: 'return target === null || isAssignedSince(member, epoch, target) ? ErrorCode.NONE',
        replace: 'return epoch >= 0 || isAssignedSince(member, epoch, target) ? ErrorCode.NONE',
      },
    ],
    detectors: [groups(500, consumer)],
  },
  {
    name: 'a partition is reassigned before its owner has revoked it',
    history: 'KIP-848: two members consume one partition',
    rule: 'G-5',
    edits: [
      { file: reconcile, find: 'return owner === null || owner === member.memberId', replace: "return owner === null || owner !== ''" },
    ],
    detectors: [groups(100, consumer)],
  },
  {
    name: 'a member need not acknowledge a revocation',
    history: 'KIP-848: a revocation counts as complete as soon as it is requested',
    rule: 'G-5',
    edits: [
      {
        file: reconcile,
        find: 'if (revoked.size > 0 && ownsAny(to.owned, revoked)) return assigned(member, memberEpoch',
        replace: 'if (revoked.size < 0) return assigned(member, memberEpoch',
      },
    ],
    detectors: [groups(100, consumer)],
  },
  {
    name: 'removing a member does not bump the group epoch',
    history: 'KIP-848: its partitions have no owner until another member joins or leaves',
    rule: 'G-6',
    edits: [
      {
        file: 'coordinators/groups/consumer/membership.ts',
        find: 'draft.setEpoch(draft.groupEpoch + 1, metadataHash(draft))',
        replace: 'draft.setEpoch(draft.groupEpoch, metadataHash(draft))',
      },
    ],
    detectors: [groups(100, consumer)],
  },
  {
    name: 'responses are sent before their records are committed',
    history: 'An acknowledged offset is lost with its coordinator',
    rule: 'G-2',
    edits: [
      {
        file: host,
        find: '(this.pendingResponses[ready]?.after ?? Infinity) <= this.committedEnd) ready += 1',
        replace: '(this.pendingResponses[ready]?.after ?? Infinity) < Infinity) ready += 1',
      },
    ],
    detectors: [groups(50)],
  },
  {
    name: 'a deposed coordinator still sends its pending responses',
    history: 'Clients take the deposed coordinator’s uncommitted writes for committed',
    rule: 'G-2',
    edits: [
      {
        file: host,
        find: ': this.options.refuse(it.command))',
        replace: ": 'reply' in it ? it.reply : this.options.refuse(it.command))",
      },
    ],
    detectors: [groups(50)],
  },
  {
    name: 'a read does not wait for the previous coordinator’s uncommitted records',
    history: 'A response exposes a log tail that is lost if this coordinator is deposed too',
    rule: 'G-2',
    edits: [
      {
        file: host,
        find: 'this.parked.delete(to)\n      this.holdResponse(now, parked, reply, decision.records.length > 0)',
        replace:
          'this.parked.delete(to); this.holdResponse(now, parked, reply, decision.records.length > 0); if (decision.records.length === 0) this.pendingResponses.at(-1).after = this.committedEnd',
      },
    ],
    detectors: [groups(200)],
  },
  {
    name: 'a new coordinator starts no session timers for classic groups',
    history: 'A member that died with its coordinator is never removed',
    rule: 'G-6',
    edits: [
      {
        file: 'coordinators/groups/classic/activation.ts',
        find: 'for (const member of group.members.all()) renewSession(state, result.now, group.groupId, member)',
        replace: '',
      },
    ],
    detectors: [groups(200, classic)],
  },
  {
    name: 'a new coordinator starts no session timers for consumer groups',
    history: 'A member that died with its coordinator is never removed',
    rule: 'G-6',
    edits: [
      {
        file: 'coordinators/groups/consumer/activation.ts',
        find: '      renewSession(state, result, group.groupId, member)\n',
        replace: '',
      },
    ],
    detectors: [groups(200, consumer)],
  },
  {
    name: 'a new coordinator keeps a generation that has no assignments',
    history: 'The members wait for a SyncGroup request that never comes',
    rule: 'G-6',
    edits: [
      {
        file: 'coordinators/groups/classic/activation.ts',
        find: "if (group.state === 'CompletingRebalance' || isTooLarge)",
        replace: 'if (isTooLarge)',
      },
    ],
    detectors: [
      groups(100, classic),
      { test: 'coordinators/groups/classic/sessions.test.ts' },
      { test: 'coordinators/groups/classic/replay.test.ts' },
      { test: 'coordinators/groups/classic/sync.test.ts' },
    ],
  },
  {
    name: 'replay loads each generation one too low',
    history: 'A generation is issued twice after a failover (G-4)',
    rule: 'G-4',
    edits: [
      {
        file: 'coordinators/groups/classic/replay.ts',
        find: 'group.applyMetadata(value, true)',
        replace: 'group.applyMetadata({ ...value, generation: Math.max(0, value.generation - 1) }, true)',
      },
    ],
    detectors: [groups(50, classic)],
  },
  {
    name: 'offsets expire while the group is subscribed to the topic',
    history: 'KIP-211, KAFKA-4682: active consumers lose the offsets of partitions with few commits',
    rule: 'G-8',
    edits: [
      {
        file: 'coordinators/groups/offsets/expiry.ts',
        find: "const isKept = basis.kind === 'never' || group.isSubscribedTo(topic)",
        replace: 'const isKept = false',
      },
    ],
    detectors: [groups(200)],
  },
  {
    name: 'offset retention counts from the commit, not from when the group became empty',
    history: 'KIP-211: a group that becomes empty loses its offsets at once',
    rule: 'G-8',
    edits: [
      {
        file: 'coordinators/groups/offsets/expiry.ts',
        find: 'return Math.max(commitTimestamp, basis.at) + offsetsRetentionMs',
        replace: 'return commitTimestamp + offsetsRetentionMs',
      },
    ],
    detectors: [groups(300)],
  },
  {
    name: 'a static member’s restart starts a new generation',
    history: 'KIP-345: each consumer restart causes a rebalance for all other members',
    rule: 'G-7',
    edits: [
      {
        file: 'coordinators/groups/classic/join-static.ts',
        find: "if (group.state === 'Stable' && group.members.selectProtocol() === group.protocolName) {",
        replace: "if (group.state === 'Dead') {",
      },
    ],
    detectors: [groups(200, classic)],
  },
  {
    name: 'sessions expire after half their timeout',
    history: 'Healthy members are removed',
    rule: 'G-5',
    edits: [
      {
        file: 'coordinators/groups/consumer/sessions.ts',
        find: 'result.now + Math.max(timeoutMs, 0), {',
        replace: 'result.now + Math.max(timeoutMs, 0) / 2, {',
      },
    ],
    detectors: [groups(200, consumer)],
  },
  {
    name: 'a paused coordinator expires sessions before it reads queued heartbeats',
    history: 'The coordinator removes all its members while their heartbeats wait in its sockets',
    rule: 'G-5',
    edits: [
      {
        file: 'coordinators/groups/group-state-machine.ts',
        find: 'if (late > lateWakeMsMin) deadlines.postpone(late + lateWakeMsMin)',
        replace: '',
      },
    ],
    detectors: [groups(100, consumer, frozen), { test: 'coordinators/groups/group-state-machine.test.ts' }],
  },
  {
    name: 'a recreated topic inherits the offsets of the deleted one',
    history: 'KIP-848, topic ids: consumers start a new topic at the offsets of an old topic with the same name',
    rule: 'REP-17',
    edits: [
      {
        file: 'coordinators/groups/offsets/topic-offsets.ts',
        find: 'return committed.topicId !== NO_UUID && topicId !== NO_UUID && committed.topicId !== topicId',
        replace: 'return committed.topicId === topicId && topicId !== topicId',
      },
    ],
    detectors: [
      groups(200),
      { test: 'coordinators/groups/offsets/offset-fetch.test.ts' },
      { test: 'coordinators/groups/offsets/offset-commit.test.ts' },
    ],
  },
]
