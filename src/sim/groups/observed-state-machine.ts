import type { GroupCommand, GroupReply } from '../../coordinators/groups/commands.ts'
import type { HostedGroups } from './bug-switches.ts'

/** Reports each immediate reply when it is decided. The client gets it only after the commit, or gets a timeout instead. */
export function observedStateMachine(
  stateMachine: HostedGroups,
  onReply: (command: GroupCommand, reply: GroupReply) => void,
): HostedGroups {
  return {
    expectOffset: (next) => stateMachine.expectOffset(next),
    replay: (record) => stateMachine.replay(record),
    wakeAt: () => stateMachine.wakeAt(),
    wake: (now) => stateMachine.wake(now),
    decide: (now, ticket, command) => {
      const decision = stateMachine.decide(now, ticket, command)
      for (const { to, reply } of decision.replies) if (to === ticket) onReply(command, reply)
      return decision
    },
  }
}
