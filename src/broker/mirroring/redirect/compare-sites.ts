// Decides whether the source's clients can use the destination. Pure.
import type { BrokerProfile } from '../../../protocol/messages/redirects.ts'

type Listener = BrokerProfile['listeners'][number]

interface Mismatch {
  readonly severity: 'blocker' | 'note'
  readonly detail: string
}

const namedUsersMax = 10

/** The listener with the same name and protocol, or else the only one for clients with that protocol. */
export function matchingListener(source: Listener, destination: readonly Listener[]): Listener | undefined {
  const usable = destination.filter((it) => it.protocol === source.protocol)
  const forClients = usable.filter((it) => !it.isInterBroker || destination.length === 1)
  return usable.find((it) => it.name === source.name) ?? (forClients.length === 1 ? forClients[0] : undefined)
}

/** One entry for each listener of these brokers. */
export function listenersOf(profiles: readonly BrokerProfile[]): Listener[] {
  const byName = Map.groupBy(
    profiles.flatMap((it) => it.listeners),
    (it) => it.name,
  )
  return [...byName.values()].map((same) => same.reduce((a, b) => merged(a, b)))
}

/** Each broker has its own configuration of mechanisms and PLAIN users. */
function merged(a: Listener, b: Listener): Listener {
  const byName = Map.groupBy([...a.mechanisms, ...b.mechanisms], (it) => it.name)
  const mechanisms = [...byName].map(([name, same]) => ({ name, users: [...new Set(same.flatMap((it) => it.users))] }))
  return { ...a, mechanisms, connectedUsers: [...a.connectedUsers, ...b.connectedUsers] }
}

export function compareListeners(source: readonly Listener[], destination: readonly Listener[]): Mismatch[] {
  return source.flatMap((listener): Mismatch[] => {
    const match = matchingListener(listener, destination)
    const isForBrokers = listener.isInterBroker && source.length > 1 && listener.connectedUsers.length === 0
    if (match !== undefined) return compareLogins(listener, match).map((it) => (isForBrokers ? { ...it, severity: 'note' } : it))
    const detail = `No listener of this cluster matches the source's ${listener.name} (${listener.protocol}). To redirect its clients, add one with that name and protocol.`
    return [{ severity: isForBrokers ? 'note' : 'blocker', detail }]
  })
}

/** A missing user blocks only while it is connected, because each site also has users of its own, such as those of its brokers. */
function compareLogins(source: Listener, destination: Listener): Mismatch[] {
  const offered = new Map(destination.mechanisms.map((it) => [it.name, new Set(it.users)]))
  const shared = source.mechanisms.filter((it) => offered.has(it.name))
  const mismatches = source.mechanisms
    .filter((it) => !offered.has(it.name))
    .map(({ name }): Mismatch => ({
      severity: shared.length === 0 ? 'blocker' : 'note',
      detail: `Listener ${destination.name} lacks the source's SASL mechanism ${name}. Enable it if clients use it.`,
    }))
  const accepted = new Set(shared.flatMap(({ name, users }) => users.filter((it) => offered.get(name)?.has(it))))
  const missing = [...new Set(source.mechanisms.flatMap((it) => it.users))].filter((it) => !accepted.has(it))
  for (const [isConnected, users] of Map.groupBy(missing, (it) => source.connectedUsers.includes(it))) {
    const detail = `Listener ${destination.name} lacks these ${isConnected ? 'connected ' : ''}users of the source: ${namesOf(users)}. Create them, or their clients cannot follow.`
    mismatches.push({ severity: isConnected ? 'blocker' : 'note', detail })
  }
  // A profile does not say which of a user's mechanisms its clients use.
  for (const { name, users } of shared) {
    const partial = users.filter((it) => accepted.has(it) && offered.get(name)?.has(it) !== true)
    const detail = `Listener ${destination.name} lacks the ${name} credentials of these users: ${namesOf(partial)}. Create them if clients use them.`
    if (partial.length > 0) mismatches.push({ severity: 'note', detail })
  }
  if (shared.some((it) => it.name === 'OAUTHBEARER')) {
    const detail = `The token settings of listener ${destination.name} are not compared. Give it the source's issuer, audience, principal prefix and groups claim.`
    mismatches.push({ severity: 'note', detail })
  }
  return mismatches
}

function namesOf(users: readonly string[]): string {
  return users.slice(0, namedUsersMax).join(', ') + (users.length > namedUsersMax ? ` and ${users.length - namedUsersMax} more` : '')
}
