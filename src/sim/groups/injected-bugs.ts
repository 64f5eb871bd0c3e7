import type { Millis } from '../../base/units.ts'
import type { GroupCommand } from '../../coordinators/groups/commands.ts'
import type { GroupLogRecord } from '../../coordinators/groups/records/group-record.ts'
import { type BugSwitches, noBugs, TamperedStateMachine, tampering, type Tampering } from './bug-switches.ts'
import { drawOptions, type GroupKind, type GroupsOptions } from './options.ts'

export interface InjectedBug {
  readonly bugs: BugSwitches
  /** The kinds of group that expose the bug. */
  readonly kinds: readonly GroupKind[]
  /** Option overrides that expose the bug. The other options come from the seed. */
  readonly world?: Partial<GroupsOptions>
  /** The simulation must detect the bug in seeds 1 to `seedsMax`. */
  readonly seedsMax: number
}

const any: readonly GroupKind[] = ['classic', 'consumer', 'mixed', 'simple']
const eonMs: Millis = 1e12

/** Plausible coordinator bugs, keyed by description. The simulation must detect each one. */
export const injectedBugs: Readonly<Record<string, InjectedBug>> = {
  'responses are sent before their records are committed': {
    bugs: { ...noBugs, respondsBeforeCommit: true },
    kinds: any,
    seedsMax: 20,
  },
  'a deposed leader treats its writes as committed': {
    bugs: { ...noBugs, deposedLeadersCommit: true },
    kinds: any,
    seedsMax: 20,
  },
  'requests are served while the log is loading': {
    bugs: { ...noBugs, servesWhileLoading: true },
    kinds: any,
    seedsMax: 20,
  },
  'records above the high watermark are skipped during loading': {
    bugs: { ...noBugs, replaysAtLoad: (_, isTail) => !isTail },
    kinds: any,
    seedsMax: 40,
  },
  'offsets are skipped during loading': {
    bugs: { ...noBugs, replaysAtLoad: ({ type }) => type !== 'offsetCommit' },
    kinds: any,
    seedsMax: 10,
  },
  'tombstones are skipped during loading': {
    bugs: { ...noBugs, replaysAtLoad: (record) => !('value' in record) || record.value !== null },
    kinds: any,
    seedsMax: 40,
  },
  'a new coordinator does not restart sessions': {
    bugs: { ...noBugs, activates: false },
    kinds: ['classic', 'consumer', 'mixed'],
    seedsMax: 60,
  },
  'a new coordinator loads an older generation': {
    bugs: { ...noBugs, loadedRecord: olderGeneration },
    kinds: ['classic'],
    seedsMax: 20,
  },
  'a new coordinator loads an older group epoch': {
    bugs: { ...noBugs, loadedRecord: olderEpoch },
    kinds: ['consumer'],
    seedsMax: 40,
  },
  'commits with any generation are accepted': {
    bugs: tampering(anyGenerationCommits),
    kinds: ['classic'],
    seedsMax: 40,
  },
  'non-members can commit to a group with members': {
    bugs: tampering(nonMembersCommit),
    kinds: ['classic', 'consumer'],
    seedsMax: 60,
  },
  'partitions are reassigned before their owner revokes them': {
    bugs: tampering(() => ({ command: reportsNoOwnedPartitions })),
    kinds: ['consumer'],
    seedsMax: 20,
  },
  'fenced members get no tombstone': {
    bugs: tampering(() => ({ record: (record) => (isMemberTombstone(record) ? null : record) })),
    kinds: ['consumer'],
    seedsMax: 40,
  },
  'the group epoch is not written': {
    bugs: tampering(() => ({ record: (record) => (record.type === 'consumerGroupMetadata' && record.value !== null ? null : record) })),
    kinds: ['consumer'],
    seedsMax: 20,
  },
  'the assignments of a generation are not written': {
    bugs: tampering(() => ({ record: withoutAssignments })),
    kinds: ['classic'],
    seedsMax: 10,
  },
  'sessions expire too early': {
    bugs: { ...noBugs, wrap: (stateMachine) => new TamperedStateMachine(stateMachine, {}, 2) },
    kinds: ['consumer'],
    seedsMax: 40,
  },
  'a paused coordinator expires members whose heartbeats it has not read': {
    bugs: tampering(() => ({ isNeverLate: true })),
    kinds: ['consumer'],
    world: {
      brokerFreezeEveryMs: 3000,
      resumesWithTimers: true,
      moveEveryMs: 0,
      brokerCrashEveryMs: 0,
      sessionTimeoutMs: 2000,
      heartbeatIntervalMs: 300,
    },
    seedsMax: 30,
  },
  'offsets expire while a member is subscribed': {
    bugs: tampering(() => ({ command: expiresAll })),
    kinds: ['simple', 'classic'],
    seedsMax: 20,
  },
  'a returning static member starts a new generation': {
    bugs: tampering(beginsGenerationForStatics),
    kinds: ['classic'],
    seedsMax: 60,
  },
}

function olderGeneration(record: GroupLogRecord): GroupLogRecord {
  if (record.type !== 'groupMetadata' || record.value === null) return record
  return { ...record, value: { ...record.value, generation: Math.max(0, record.value.generation - 1) } }
}

function olderEpoch(record: GroupLogRecord): GroupLogRecord {
  if (record.type !== 'consumerGroupMetadata' || record.value === null) return record
  return { ...record, value: { ...record.value, epoch: Math.max(1, record.value.epoch - 1) } }
}

/** Simulates a missing generation check by rewriting every member's commit to the current generation. */
function anyGenerationCommits(): Tampering {
  const generations = new Map<string, number>()
  return {
    seen: (record) => {
      if (record.type === 'groupMetadata' && record.value !== null) generations.set(record.key.group, record.value.generation)
    },
    command: (command) => {
      if (command.api !== 'offsetCommit' || command.request.generationIdOrMemberEpoch < 0) return command
      const generation = generations.get(command.request.groupId) ?? -1
      return { ...command, request: { ...command.request, generationIdOrMemberEpoch: generation } }
    },
  }
}

/** Simulates a missing membership check by giving non-members' commits a member's identity. */
function nonMembersCommit(): Tampering {
  const identities = new Map<string, { readonly memberId: string; readonly epoch: number }>()
  return {
    seen: (record) => {
      const [member] = record.type === 'groupMetadata' ? (record.value?.members ?? []) : []
      if (record.type === 'groupMetadata' && member !== undefined)
        identities.set(record.key.group, { memberId: member.memberId, epoch: record.value?.generation ?? -1 })
      if (record.type === 'consumerGroupCurrentMemberAssignment' && record.value !== null)
        identities.set(record.key.groupId, { memberId: record.key.memberId, epoch: record.value.memberEpoch })
    },
    command: (command) => {
      if (command.api !== 'offsetCommit' || command.request.generationIdOrMemberEpoch >= 0) return command
      const identity = identities.get(command.request.groupId)
      if (identity === undefined) return command
      return { ...command, request: { ...command.request, memberId: identity.memberId, generationIdOrMemberEpoch: identity.epoch } }
    },
  }
}

function reportsNoOwnedPartitions(command: GroupCommand): GroupCommand {
  if (command.api !== 'consumerGroupHeartbeat' || command.request.memberEpoch < 0) return command
  return { ...command, request: { ...command.request, topicPartitions: [] } }
}

function isMemberTombstone(record: GroupLogRecord): boolean {
  return record.type === 'consumerGroupMemberMetadata' && record.value === null
}

function withoutAssignments(record: GroupLogRecord): GroupLogRecord {
  if (record.type !== 'groupMetadata' || record.value === null) return record
  const members = record.value.members.map((member) => ({ ...member, assignment: Buffer.alloc(0) }))
  return { ...record, value: { ...record.value, members } }
}

/** Moves the wall clock far past any retention. */
function expiresAll(command: GroupCommand): GroupCommand {
  return command.api === 'expire' ? { ...command, wallTime: command.wallTime + eonMs } : command
}

/** Bumps the generation in the record for a returning static member. */
function beginsGenerationForStatics(): Tampering {
  let returns = false
  return {
    command: (command) => {
      returns = command.api === 'joinGroup' && command.request.groupInstanceId !== null && command.request.memberId === ''
      return command
    },
    record: (record) => {
      if (!returns || record.type !== 'groupMetadata' || record.value === null || record.value.leader === null) return record
      return { ...record, value: { ...record.value, generation: record.value.generation + 1 } }
    },
  }
}

/** The seed's options, restricted to the bug's kinds of group. Null if the seed has no such group. */
export function optionsFor({ kinds, world }: InjectedBug, seed: number): GroupsOptions | null {
  const options = drawOptions(seed)
  const groups = options.groups.filter(({ kind }) => kinds.includes(kind))
  return groups.length === 0 ? null : { ...options, ...world, groups }
}
