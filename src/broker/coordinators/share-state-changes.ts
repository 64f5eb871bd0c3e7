import type { Log } from '../../base/ports.ts'
import { quoted } from '../../base/log-text.ts'
import { NO_OFFSET, type Uuid } from '../../base/units.ts'
import type { ApiReply, CompleteShareStateChangeCommand } from '../../coordinators/groups/commands.ts'
import { type StateChangeOutcome, withOutcome } from '../../coordinators/groups/share/admin.ts'
import type { ShareStateChange, StateFailures } from '../../coordinators/groups/share/state-partitions.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import type { SharePartitionKey, StateResult } from '../../coordinators/share/state/share-state.ts'
import type { StateVersion } from '../../coordinators/share/state/state-version.ts'
import type { Persister } from './persister.ts'

export interface ShareStateChangesDeps {
  readonly log: Log
  readonly persister: Pick<Persister, 'initialize' | 'delete'>
  /** Submits the command to the group's state machine. */
  complete(command: CompleteShareStateChangeCommand): Promise<ErrorCode>
}

/** Runs the state changes of share groups through the persister, and reports their results to the groups. */
export class ShareStateChanges {
  private readonly deps: ShareStateChangesDeps
  /** By group id. */
  private readonly running = new Map<string, Promise<unknown>>()

  constructor(deps: ShareStateChangesDeps) {
    this.deps = deps
  }

  /** The running changes of these groups. An admin request waits for them, because a group refuses a second change. */
  runningFor(groupIds: readonly string[]): Promise<unknown>[] {
    return groupIds.flatMap((groupId) => this.running.get(groupId) ?? [])
  }

  /** Runs the reply's changes, and adds their outcomes to it. `version` is the log position at which they were decided. */
  async run(reply: ApiReply, version: StateVersion): Promise<ApiReply> {
    const outcomes = await Promise.all((reply.stateChanges ?? []).map((change) => this.track(change, version)))
    return outcomes.reduce(withOutcome, reply)
  }

  private async track(change: ShareStateChange, version: StateVersion): Promise<StateChangeOutcome> {
    const outcome = this.apply(change, version)
    this.running.set(change.groupId, outcome)
    try {
      return await outcome
    } finally {
      if (this.running.get(change.groupId) === outcome) this.running.delete(change.groupId)
    }
  }

  private async apply(change: ShareStateChange, version: StateVersion): Promise<StateChangeOutcome> {
    const { groupId } = change
    const keys = [...change.topics].flatMap(([topicId, { partitions }]) =>
      [...partitions].map((partition) => ({ groupId, topicId, partition })),
    )
    const failures = new Map<Uuid, Map<number, ErrorCode>>()
    await Promise.all(
      keys.map(async (key) => {
        const { errorCode } = await this.persist(change, key, version)
        if (errorCode === ErrorCode.NONE) return
        failures.set(key.topicId, (failures.get(key.topicId) ?? new Map<number, ErrorCode>()).set(key.partition, errorCode))
      }),
    )
    if (failures.size > 0) this.warn(change, failures)
    return { groupId, failures, errorCode: await this.deps.complete({ api: 'completeShareStateChange', change, failures }) }
  }

  private persist(change: ShareStateChange, key: SharePartitionKey, version: StateVersion): Promise<StateResult> {
    if (change.kind !== 'initialize') return this.deps.persister.delete(key, version)
    const startOffset = change.startOffsets.get(key.topicId)?.get(key.partition) ?? NO_OFFSET
    const finished = change.finished?.get(key.topicId)?.get(key.partition)
    return this.deps.persister.initialize(key, { stateEpoch: change.stateEpoch, startOffset, version, ...(finished && { finished }) })
  }

  private warn({ kind, groupId }: ShareStateChange, failures: StateFailures): void {
    const errors = [...failures.values()].flatMap((it) => [...it.values()])
    const action = kind === 'initialize' ? 'initialize' : 'delete'
    const names = [...new Set(errors)].map(errorName).join(', ')
    const message = `Failed to ${action} the state of share group ${quoted(groupId)} for ${errors.length} partitions (${names}). Check that __share_group_state exists and has enough in-sync replicas.`
    this.deps.log.write('warn', 'share-state-change-failed', message, { groupId })
  }
}
