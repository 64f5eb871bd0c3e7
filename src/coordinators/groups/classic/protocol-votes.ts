import { assert } from '../../../base/assert.ts'
import type { MemberProtocol } from './classic-member.ts'

interface Voter {
  readonly protocols: readonly MemberProtocol[]
}

/** Counts the members that support each protocol, so that checking a joining member does not iterate over the group. */
export class ProtocolVotes {
  private readonly supporters = new Map<string, number>()

  add(voter: Voter): void {
    for (const name of namesOf(voter.protocols)) this.supporters.set(name, (this.supporters.get(name) ?? 0) + 1)
  }

  remove(voter: Voter): void {
    for (const name of namesOf(voter.protocols)) {
      const count = (this.supporters.get(name) ?? 0) - 1
      assert(count >= 0, `the supporter count of protocol ${name} is negative`)
      if (count === 0) this.supporters.delete(name)
      else this.supporters.set(name, count)
    }
  }

  clear(): void {
    this.supporters.clear()
  }

  /** Whether all `memberCount` members support the protocol. */
  private isCommon(name: string, memberCount: number): boolean {
    return (this.supporters.get(name) ?? 0) === memberCount
  }

  /** Whether all members support at least one of these protocols. */
  anyCommon(protocols: readonly MemberProtocol[], memberCount: number): boolean {
    return protocols.some(({ name }) => this.isCommon(name, memberCount))
  }

  /**
   * Each member votes for its first protocol that all members support, and the most votes win. A tie goes to the protocol that got a vote
   * first; in Kafka it depends on hash order.
   */
  select(members: Iterable<Voter>, memberCount: number): string {
    const votes = new Map<string, number>()
    for (const { protocols } of members) {
      const choice = protocols.find(({ name }) => this.isCommon(name, memberCount))
      assert(choice !== undefined, 'a member has no protocol in common with the others')
      votes.set(choice.name, (votes.get(choice.name) ?? 0) + 1)
    }
    let winner: string | null = null
    for (const [name, count] of votes) if (winner === null || count > (votes.get(winner) ?? 0)) winner = name
    assert(winner !== null, 'cannot select a protocol for a group without members')
    return winner
  }
}

/** A protocol that a client lists twice counts once. */
function namesOf(protocols: readonly MemberProtocol[]): ReadonlySet<string> {
  return new Set(protocols.map(({ name }) => name))
}
