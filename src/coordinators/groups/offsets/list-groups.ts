import { ErrorCode } from '../../../protocol/errors.ts'
import type { ResultBuilder, TicketedCommand } from '../result-builder.ts'
import type { Group, GroupsState } from '../state.ts'

/**
 * ListGroups 0 to 5, including simple groups. An empty filter matches everything, and filters ignore case. Unknown states and types match
 * nothing and cause no error.
 */
export function listGroups(state: GroupsState, result: ResultBuilder, { ticket, request }: TicketedCommand<'listGroups'>): void {
  const states = lowerCased(request.statesFilter)
  const types = lowerCased(request.typesFilter)
  const isWanted = ({ stateName, type }: Group): boolean => passes(states, stateName) && passes(types, type)
  const groups = []
  for (const group of state.groups.values()) {
    if (!isWanted(group)) continue
    const { groupId, protocolType, stateName: groupState, type: groupType } = group
    groups.push({ groupId, protocolType, groupState, groupType })
  }
  result.respond(ticket, { api: 'listGroups', response: { errorCode: ErrorCode.NONE, groups } })
}

/** Kafka matches the state NotReady only as `not_ready`, although its admin client sends `NotReady`. Both match here. */
function lowerCased(filter: readonly string[]): ReadonlySet<string> {
  return new Set(filter.map((name) => name.toLowerCase().trim()).map((name) => (name === 'not_ready' ? 'notready' : name)))
}

function passes(filter: ReadonlySet<string>, name: string): boolean {
  return filter.size === 0 || filter.has(name.toLowerCase())
}
