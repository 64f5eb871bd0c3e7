// The history of a workload (partition ownership, deliveries, commits and their acknowledgements) and the checks on it. All times are
// microseconds of the machine's monotonic clock.
import { backwardSteps, linearizable, nothing } from './register.mjs'

/**
 * @typedef {{ member: string, group: string, partition: number, begin: number, end: number, how: 'held' | 'revoked' | 'lost' | 'exited' | 'paused', generation: number, started?: boolean }} Ownership
 * `end` is Infinity while the partition is still owned.
 */
/** @typedef {{ member: string, group: string, id: string, begin: number, end: number, generation: number, memberId: string, offsets: Record<string, number>, error?: string, sure: boolean }} Commit */

/**
 * Errors that prove that a commit was not written. NOT_COORDINATOR is excluded, because a leader may be deposed after writing. They count
 * only for requests that are sent once, because an earlier attempt of a retried request may have succeeded.
 */
const refusals = new Set([
  'UNKNOWN_MEMBER_ID',
  'ILLEGAL_GENERATION',
  'FENCED_MEMBER_EPOCH',
  'STALE_MEMBER_EPOCH',
  'FENCED_INSTANCE_ID',
  'REBALANCE_IN_PROGRESS',
  'COORDINATOR_LOAD_IN_PROGRESS',
])

export class WorkloadHistory {
  constructor() {
    /** @type {Map<string, { group: string, begun: boolean, ended: boolean }>} */
    this.members = new Map()
    /** @type {Ownership[]} */
    this.ownerships = []
    /** @type {Map<string, Commit>} */
    this.commits = new Map()
    /** Each member's last acknowledged commit. @type {Map<string, Commit>} */
    this.latest = new Map()
    /** @type {{ member: string, group: string, partition: number, begin: number, end: number, value: number }[]} */
    this.reads = []
    /** @type {{ member: string, group: string, partition: number, first: number, last: number, at: number }[]} */
    this.deliveries = []
    /** Problems detected while recording events. @type {string[]} */
    this.problems = []
    /** Assignment, revocation and loss events. @type {any[]} */
    this.assignmentEvents = []
  }

  /** @param {string} name @param {string} group */
  open(name, group) {
    this.members.set(name, { group, begun: false, ended: false })
  }

  /** @param {string} name */
  hasBegun(name) {
    return this.members.get(name)?.begun === true
  }

  /** @param {string} name */
  hasEnded(name) {
    return this.members.get(name)?.ended === true
  }

  /** Records one event reported by a member. @param {any} event */
  take(event) {
    const group = this.members.get(event.member)?.group ?? ''
    const at = this.handlers[event.event]
    if (at === undefined) this.problems.push(`${event.member} reported ${JSON.stringify(event)}`)
    else at.call(this, { ...event, group })
  }

  /** @type {Record<string, (event: any) => void>} */
  handlers = {
    begun: ({ member }) => {
      const found = this.members.get(member)
      if (found !== undefined) found.begun = true
    },
    assigned: (event) => {
      this.assignmentEvents.push(event)
      for (const partition of event.partitions)
        this.ownerships.push({
          member: event.member,
          group: event.group,
          partition,
          begin: event.at,
          end: Infinity,
          how: 'held',
          generation: event.generation,
        })
    },
    revoked: (event) => this.released(event, 'revoked'),
    lost: (event) => this.released(event, 'lost'),
    delivered: ({ member, group, at, batches }) => {
      for (const [partition, first, last] of batches) {
        this.recordFirstRead(member, group, partition, first, at)
        this.deliveries.push({ member, group, partition, first, last, at })
      }
    },
    commit: ({ member, group, id, at, offsets, generation, memberId }) => {
      this.commits.set(`${member}/${id}`, { member, group, id, begin: at, end: Infinity, offsets, generation, memberId, sure: true })
    },
    committed: ({ member, id, at, generation, error, once }) => {
      const commit = this.commits.get(`${member}/${id}`)
      if (commit === undefined) return
      if (generation !== commit.generation) commit.sure = false
      if (error === undefined) {
        commit.end = at
        this.latest.set(member, commit)
      } else commit.error = error
      if (once === true && refusals.has(error)) this.commits.delete(`${member}/${id}`)
    },
    read: ({ member, group, begin, at, offsets }) => {
      for (const [partition, value] of Object.entries(offsets))
        this.reads.push({ member, group, partition: Number(partition), begin, end: at, value })
    },
    ended: ({ member, at }) => {
      const found = this.members.get(member)
      if (found !== undefined) found.ended = true
      this.exited(member, at)
    },
  }

  /**
   * The first record delivered after an assignment shows the committed offset that the member read in between. Offset 0 means that nothing
   * was committed.
   * @param {string} member @param {string} group @param {number} partition @param {number} first @param {number} at
   */
  recordFirstRead(member, group, partition, first, at) {
    const owned = this.ownerships.findLast((it) => it.member === member && it.partition === partition)
    if (owned === undefined || owned.started === true) return
    owned.started = true
    this.reads.push({ member, group, partition, begin: owned.begin, end: at, value: first === 0 ? nothing : first })
  }

  /** @param {any} event @param {'revoked' | 'lost'} how */
  released({ member, group, at, partitions, generation }, how) {
    this.assignmentEvents.push({ event: how, member, group, at, partitions, generation })
    for (const it of this.ownerships) {
      if (it.member !== member || !partitions.includes(it.partition) || it.how === 'revoked' || it.how === 'lost') continue
      if (it.how === 'held') Object.assign(it, { how, end: at })
    }
  }

  /** The member's process has exited. @param {string} name @param {number} at */
  exited(name, at) {
    for (const it of this.ownerships) if (it.member === name && it.how === 'held') Object.assign(it, { how: 'exited', end: at })
  }

  /**
   * The member's process is paused beyond its session, so it loses its partitions without knowing.
   * @param {string} name @param {number} at
   */
  paused(name, at) {
    for (const it of this.ownerships) if (it.member === name && it.how === 'held') Object.assign(it, { how: 'paused', end: at })
  }

  /** Each member's current partitions, in its own view. @param {string} group @returns {Map<string, number[]>} */
  currentOwners(group) {
    /** @type {Map<string, number[]>} */
    const found = new Map()
    for (const it of this.ownerships) {
      if (it.group !== group || it.how !== 'held') continue
      found.set(it.member, [...(found.get(it.member) ?? []), it.partition])
    }
    return found
  }

  /** The current owners in all groups, for an error message. */
  describeOwners() {
    const groups = new Set([...this.members.values()].map((it) => it.group))
    return `the owners are ${JSON.stringify([...groups].flatMap((group) => [...this.currentOwners(group)]))}`
  }

  /** A group's acknowledged commits, in order of acknowledgement. @param {string} group */
  acknowledged(group) {
    return [...this.commits.values()].filter((it) => it.group === group && it.end !== Infinity).sort((a, b) => a.end - b.end)
  }

  /** Whether a commit that the member sent after `micros` was acknowledged. @param {string} member @param {number} micros */
  hasCommittedSince(member, micros) {
    return (this.latest.get(member)?.begin ?? 0) > micros
  }

  /**
   * Whether the member's last acknowledged commit was sent after `micros`, and covers each partition that the member now owns.
   * @param {string} member @param {number} micros
   */
  hasCommittedAllSince(member, micros) {
    const commit = this.latest.get(member)
    if (commit === undefined || commit.begin <= micros) return false
    const owned = this.ownerships.filter((it) => it.member === member && it.how === 'held')
    return owned.every(({ partition, begin }) => partition in commit.offsets && commit.begin > begin)
  }

  /** The highest acknowledged offset. @param {string} group @param {number} partition */
  highestCommitted(group, partition) {
    const latest = [...this.latest.values()].filter((it) => it.group === group)
    return Math.max(nothing, ...latest.map(({ offsets }) => offsets[partition] ?? nothing))
  }

  /** All operations on one committed offset. @param {string} group @param {number} partition @returns {import('./register.mjs').Operation[]} */
  operations(group, partition) {
    const writes = [...this.commits.values()]
      .filter((it) => it.group === group && partition in it.offsets)
      .map(({ offsets, begin, end, member }) => ({
        kind: /** @type {const} */ ('write'),
        value: offsets[partition],
        begin,
        end,
        by: member,
      }))
    const reads = this.reads.filter((it) => it.group === group && it.partition === partition)
    return [
      ...writes,
      ...reads.map(({ value, begin, end, member }) => ({ kind: /** @type {const} */ ('read'), value, begin, end, by: member })),
    ]
  }

  /** Describes all violations; empty if there are none. @param {string} group @param {readonly number[]} partitions */
  violations(group, partitions) {
    return [
      ...this.problems,
      ...partitions.flatMap((partition) => [
        ...this.registerViolations(group, partition),
        ...this.ownerViolations(group, partition),
        ...this.commitViolations(group, partition),
        ...this.orderViolations(group, partition),
      ]),
      ...this.generationViolations(group),
    ]
  }

  /** G-2, G-3. @param {string} group @param {number} partition */
  registerViolations(group, partition) {
    const operations = this.operations(group, partition)
    const verdict = linearizable(operations)
    const stuck = verdict.ok
      ? []
      : [
          `partition ${partition}: no order of its commits and reads explains ${JSON.stringify(verdict.stuck)} (register value ${verdict.value})`,
        ]
    return [...stuck, ...backwardSteps(operations).map((it) => `partition ${partition}: ${it}`)]
  }

  /**
   * G-5: no partition has two owners at once. A fenced member may not know it yet; G-1 covers what it can still do.
   * @param {string} group @param {number} partition
   */
  ownerViolations(group, partition) {
    const owners = this.ownerships.filter((it) => it.group === group && it.partition === partition).sort((a, b) => a.begin - b.begin)
    return owners.flatMap((one, index) =>
      owners
        .slice(index + 1)
        .filter((other) => other.begin < one.end && one.how !== 'lost' && other.member !== one.member)
        .map(
          (other) =>
            `partition ${partition}: assigned to ${other.member} at ${other.begin} while ${one.member} had it until ${one.end} (${one.how})`,
        ),
    )
  }

  /**
   * G-1: only one member's commits are accepted per generation, and none from an older generation after one from a newer.
   * @param {string} group @param {number} partition
   */
  commitViolations(group, partition) {
    const commits = this.acknowledged(group).filter(({ offsets, sure }) => sure && partition in offsets)
    /** @type {Map<number, Commit>} */
    const owners = new Map()
    /** @type {string[]} */
    const found = []
    /** @type {Commit | undefined} */
    let newest
    for (const commit of commits) {
      const owner = owners.get(commit.generation)
      if (owner !== undefined && owner.memberId !== commit.memberId)
        found.push(`partition ${partition}: ${owner.member} and ${commit.member} both committed in generation ${commit.generation}`)
      owners.set(commit.generation, commit)
      if (newest !== undefined && newest.memberId !== commit.memberId && commit.generation < newest.generation && commit.begin > newest.end)
        found.push(
          `partition ${partition}: ${commit.member} committed in generation ${commit.generation} after ${newest.member} had in ${newest.generation}`,
        )
      if (newest === undefined || commit.generation > newest.generation) newest = commit
    }
    return found
  }

  /** Within one ownership, each record is delivered once and in order. @param {string} group @param {number} partition */
  orderViolations(group, partition) {
    /** @type {string[]} */
    const found = []
    for (const name of this.members.keys()) {
      const starts = this.assignmentEvents
        .filter((it) => it.event === 'assigned' && it.member === name && it.partitions.includes(partition))
        .map(({ at }) => at)
      const mine = this.deliveries
        .filter((it) => it.member === name && it.group === group && it.partition === partition)
        .sort((a, b) => a.at - b.at)
      mine.forEach((it, index) => {
        const before = mine[index - 1]
        const isFirst = before === undefined || starts.some((start) => start > before.at && start <= it.at)
        if (!isFirst && it.first !== before.last + 1) found.push(`partition ${partition}: ${name} got ${it.first} after ${before.last}`)
        if (it.last < it.first) found.push(`partition ${partition}: ${name} got a batch from ${it.first} to ${it.last}`)
      })
    }
    return found
  }

  /** G-4: the generation or epoch of a member id never decreases. @param {string} group */
  generationViolations(group) {
    /** @type {Map<string, number>} */
    const highest = new Map()
    /** @type {string[]} */
    const found = []
    for (const { member, memberId, generation } of [...this.commits.values()]
      .filter((it) => it.group === group)
      .sort((a, b) => a.begin - b.begin)) {
      if (generation < 0) continue
      const key = `${member}/${memberId}`
      const before = highest.get(key) ?? 0
      if (generation < before) found.push(`${member} was in generation ${before} and then in ${generation}`)
      highest.set(key, Math.max(before, generation))
    }
    return found
  }

  /**
   * Describes the records that were never delivered.
   * @param {string} group @param {Record<number, number>} produced the record count of each partition @returns {string[]}
   */
  missing(group, produced) {
    return Object.entries(produced).flatMap(([partition, count]) => {
      const got = new Uint8Array(count)
      for (const it of this.deliveries) if (it.group === group && it.partition === Number(partition)) got.fill(1, it.first, it.last + 1)
      const first = got.indexOf(0)
      return first < 0
        ? []
        : [`partition ${partition}: record ${first} of ${count} was never delivered (and ${got.filter((it) => it === 0).length - 1} more)`]
    })
  }

  /** The number of duplicate deliveries. @param {string} group */
  repeated(group) {
    const all = this.deliveries.filter((it) => it.group === group)
    /** @type {Map<number, Set<number>>} */
    const once = new Map()
    let total = 0
    for (const { partition, first, last } of all) {
      const set = once.get(partition) ?? new Set()
      once.set(partition, set)
      for (let offset = first; offset <= last; offset += 1) set.add(offset)
      total += last - first + 1
    }
    return total - [...once.values()].reduce((sum, set) => sum + set.size, 0)
  }
}
