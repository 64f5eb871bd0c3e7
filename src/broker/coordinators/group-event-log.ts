import type { LogEvent } from '../../base/log-events.ts'
import { LogRateLimiter } from '../../base/log-rate-limiter.ts'
import { quoted } from '../../base/log-text.ts'
import type { Clock, Log, Timer } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { clientStates } from '../../config/client-state-configs.ts'
import type { GroupLogRecord } from '../../coordinators/groups/records/group-record.ts'
import type { GroupEvent, RemovalReason } from '../../coordinators/groups/state.ts'

/** Clients decide how often groups change, so a broker writes at most this many lines per window, and counts the rest. */
export const groupLinesPerWindowMax = 200
export const groupLineWindowMs: Millis = 10_000

const removalTexts: Readonly<Record<RemovalReason, string>> = {
  left: 'has left the group',
  disconnected: 'has failed, removing it from the group: its connections closed (odradek.group.disconnect.timeout.ms)',
  truncated: 'is removed from the group, because a mirror link has truncated a topic that the group reads',
  replaced: 'is removed from the group, because this broker now moves the delayed jobs',
  session: 'has failed, removing it from the group: its session expired',
  join: 'has failed, removing it from the group: it did not rejoin within the rebalance timeout',
  sync: 'has failed, removing it from the group: it did not send SyncGroup within the rebalance timeout',
  revocation: 'has failed, removing it from the group: it did not revoke its partitions within the rebalance timeout',
}

/** Logs the changes that this broker's coordinator decides. Loading a partition logs nothing. */
export class GroupEventLog {
  private readonly clock: Clock
  private readonly log: Log
  private readonly limiter = new LogRateLimiter(groupLineWindowMs, groupLinesPerWindowMax)
  private summaryTimer: Timer | null = null

  constructor(ports: { readonly clock: Clock; readonly log: Log }) {
    this.clock = ports.clock
    this.log = ports.log
  }

  onEvent(event: GroupEvent): void {
    const { groupId } = event
    if (event.kind === 'memberRemoved') {
      this.write(
        'group-member-removed',
        groupId,
        (group) => `Member ${quoted(event.memberId)} in group ${group} ${removalTexts[event.reason]}`,
      )
    } else if (event.kind === 'evicted') {
      // Unlike the other lines, this one is the only trace of a loss, so it has no rate limit. The memory limit bounds its number.
      const message =
        `Deleting the offsets of the abandoned group ${quoted(groupId)}, because the groups are near ${clientStates.groups.key}. ` +
        'If it returns, it starts at its auto.offset.reset. Delete unused groups, or raise the limit.'
      this.log.write('warn', 'group-evicted', message, { groupId })
    } else if (event.kind === 'preparingRebalance') {
      const text = `in state ${event.state} with old generation ${event.generation}`
      this.write('group-rebalancing', groupId, (group) => `Preparing to rebalance group ${group} ${text}`)
    } else {
      const text = `generation ${event.generation} with ${event.members} ${event.members === 1 ? 'member' : 'members'}`
      this.write('group-stabilized', groupId, (group) => `Stabilized group ${group} ${text}`)
    }
  }

  onAppended(records: readonly GroupLogRecord[]): void {
    for (const record of records) {
      if (record.type === 'groupMetadata') {
        const { value } = record
        if (value === null) this.onRemoved(record.key.group, records)
        else if (value.members.length === 0 && value.generation > 0)
          this.write('group-empty', record.key.group, (group) => `Group ${group} with generation ${value.generation} is now empty`)
      } else if (
        record.type === 'consumerGroupMetadata' ||
        record.type === 'streamsGroupMetadata' ||
        record.type === 'shareGroupMetadata'
      ) {
        const { value } = record
        if (value === null) this.onRemoved(record.key.groupId, records)
        else this.write('group-epoch-bumped', record.key.groupId, (group) => `Bumped group epoch of ${group} to ${value.epoch}`)
      }
    }
  }

  /** A conversion removes the group of one type and writes the group of the other in the same batch. */
  private onRemoved(groupId: string, batch: readonly GroupLogRecord[]): void {
    const last = batch.at(-1)
    const isConverted = last !== undefined && 'value' in last && last.value !== null && last.type !== 'shareGroupStatePartitionMetadata'
    if (isConverted) this.write('group-converted', groupId, (group) => `Converted group ${group} to the other group protocol`)
    else this.write('group-deleted', groupId, (group) => `Deleted group ${group}`)
  }

  private write(event: LogEvent, groupId: string, message: (group: string) => string): void {
    if (this.log.levels?.isEnabled('info', event) === false) return
    const now = this.clock.mono()
    if (this.limiter.admit(now)) return this.log.write('info', event, message(quoted(groupId)), { groupId })
    this.summaryTimer ??= this.clock.after(this.limiter.intervalEndsAt - now, () => {
      this.log.write('info', 'group-lines-suppressed', `Suppressed ${this.limiter.takeSuppressed()} more lines about groups`)
      this.summaryTimer = null
    })
  }
}
