import type { Millis } from '../../base/units.ts'
import type { GroupCommand } from '../../groups/commands.ts'
import type { GroupFact } from '../../groups/records/fact.ts'
import { drawOptions, type GroupKind, type GroupsOptions } from './options.ts'
import { noSabotage, type Sabotage, TamperedLedger, tampering, type Tampering } from './sabotage.ts'

export interface PlantedBug {
  readonly sabotage: Sabotage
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
export const plantedBugs: Readonly<Record<string, PlantedBug>> = {
  'responses are sent before their records are committed': {
    sabotage: { ...noSabotage, answersBeforeCommit: true },
    kinds: any,
    seedsMax: 20,
  },
  'a deposed leader treats its writes as committed': {
    sabotage: { ...noSabotage, deposedLeadersCommit: true },
    kinds: any,
    seedsMax: 20,
  },
  'requests are served while the log is loading': {
    sabotage: { ...noSabotage, servesWhileLoading: true },
    kinds: any,
    seedsMax: 20,
  },
  'records above the high watermark are skipped during loading': {
    sabotage: { ...noSabotage, replaysAtLoad: (_, isTail) => !isTail },
    kinds: any,
    seedsMax: 40,
  },
  'offsets are skipped during loading': {
    sabotage: { ...noSabotage, replaysAtLoad: ({ type }) => type !== 'offsetCommit' },
    kinds: any,
    seedsMax: 10,
  },
  'tombstones are skipped during loading': {
    sabotage: { ...noSabotage, replaysAtLoad: (fact) => !('value' in fact) || fact.value !== null },
    kinds: any,
    seedsMax: 40,
  },
  'a new coordinator does not restart sessions': {
    sabotage: { ...noSabotage, activates: false },
    kinds: ['classic', 'consumer', 'mixed'],
    seedsMax: 60,
  },
  'a new coordinator loads an older generation': {
    sabotage: { ...noSabotage, loadedFact: olderGeneration },
    kinds: ['classic'],
    seedsMax: 20,
  },
  'a new coordinator loads an older group epoch': {
    sabotage: { ...noSabotage, loadedFact: olderEpoch },
    kinds: ['consumer'],
    seedsMax: 40,
  },
  'commits with any generation are accepted': {
    sabotage: tampering(anyGenerationCommits),
    kinds: ['classic'],
    seedsMax: 40,
  },
  'non-members can commit to a group with members': {
    sabotage: tampering(nobodyIsSomebody),
    kinds: ['classic', 'consumer'],
    seedsMax: 60,
  },
  'partitions are reassigned before their owner revokes them': {
    sabotage: tampering(() => ({ command: saysItOwnsNothing })),
    kinds: ['consumer'],
    seedsMax: 20,
  },
  'fenced members get no tombstone': {
    sabotage: tampering(() => ({ record: (record) => (isMemberTombstone(record) ? null : record) })),
    kinds: ['consumer'],
    seedsMax: 40,
  },
  'the group epoch is not written': {
    sabotage: tampering(() => ({ record: (record) => (record.type === 'consumerGroupMetadata' && record.value !== null ? null : record) })),
    kinds: ['consumer'],
    seedsMax: 20,
  },
  'the assignments of a generation are not written': {
    sabotage: tampering(() => ({ record: withoutAssignments })),
    kinds: ['classic'],
    seedsMax: 10,
  },
  'sessions expire too early': {
    sabotage: { ...noSabotage, wrap: (ledger) => new TamperedLedger(ledger, {}, 2) },
    kinds: ['consumer'],
    seedsMax: 40,
  },
  'a paused coordinator expires members whose heartbeats it has not read': {
    sabotage: tampering(() => ({ isNeverLate: true })),
    kinds: ['consumer'],
    world: { brokerFreezeEveryMs: 3000, moveEveryMs: 0, brokerCrashEveryMs: 0, sessionTimeoutMs: 2000, heartbeatIntervalMs: 300 },
    seedsMax: 30,
  },
  'offsets expire while a member is subscribed': {
    sabotage: tampering(() => ({ command: expiresAll })),
    kinds: ['simple', 'classic'],
    seedsMax: 20,
  },
  'a returning static member starts a new generation': {
    sabotage: tampering(beginsGenerationForStatics),
    kinds: ['classic'],
    seedsMax: 60,
  },
}

function olderGeneration(fact: GroupFact): GroupFact {
  if (fact.type !== 'groupMetadata' || fact.value === null) return fact
  return { ...fact, value: { ...fact.value, generation: Math.max(0, fact.value.generation - 1) } }
}

function olderEpoch(fact: GroupFact): GroupFact {
  if (fact.type !== 'consumerGroupMetadata' || fact.value === null) return fact
  return { ...fact, value: { ...fact.value, epoch: Math.max(1, fact.value.epoch - 1) } }
}

/** Simulates a missing generation check by rewriting every member's commit to the current generation. */
function anyGenerationCommits(): Tampering {
  const generations = new Map<string, number>()
  return {
    seen: (fact) => {
      if (fact.type === 'groupMetadata' && fact.value !== null) generations.set(fact.key.group, fact.value.generation)
    },
    command: (command) => {
      if (command.api !== 'offsetCommit' || command.request.generationIdOrMemberEpoch < 0) return command
      const generation = generations.get(command.request.groupId) ?? -1
      return { ...command, request: { ...command.request, generationIdOrMemberEpoch: generation } }
    },
  }
}

/** Simulates a missing membership check by giving non-members' commits a member's identity. */
function nobodyIsSomebody(): Tampering {
  const signatures = new Map<string, { readonly memberId: string; readonly epoch: number }>()
  return {
    seen: (fact) => {
      const [member] = fact.type === 'groupMetadata' ? (fact.value?.members ?? []) : []
      if (fact.type === 'groupMetadata' && member !== undefined)
        signatures.set(fact.key.group, { memberId: member.memberId, epoch: fact.value?.generation ?? -1 })
      if (fact.type === 'consumerGroupCurrentMemberAssignment' && fact.value !== null)
        signatures.set(fact.key.groupId, { memberId: fact.key.memberId, epoch: fact.value.memberEpoch })
    },
    command: (command) => {
      if (command.api !== 'offsetCommit' || command.request.generationIdOrMemberEpoch >= 0) return command
      const signature = signatures.get(command.request.groupId)
      if (signature === undefined) return command
      return { ...command, request: { ...command.request, memberId: signature.memberId, generationIdOrMemberEpoch: signature.epoch } }
    },
  }
}

function saysItOwnsNothing(command: GroupCommand): GroupCommand {
  if (command.api !== 'consumerGroupHeartbeat' || command.request.memberEpoch < 0) return command
  return { ...command, request: { ...command.request, topicPartitions: [] } }
}

function isMemberTombstone(record: GroupFact): boolean {
  return record.type === 'consumerGroupMemberMetadata' && record.value === null
}

function withoutAssignments(record: GroupFact): GroupFact {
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
export function optionsFor({ kinds, world }: PlantedBug, seed: number): GroupsOptions | null {
  const options = drawOptions(seed)
  const groups = options.groups.filter(({ kind }) => kinds.includes(kind))
  return groups.length === 0 ? null : { ...options, ...world, groups }
}
