// @tier integration
// Compares partition changes with Kafka's PartitionChangeBuilder on random input: all election types, ISR shrinks and expansions, and
// unclean restarts, with and without ELR. It omits the cases where the controller deliberately differs: automatic election of the last
// known leader, partitions with one replica, reassignments, and the members of the last known ELR besides the last leader.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { without } from '../rig/peers.mjs'
import { runJava } from '../protocol/java.mjs'
import { load } from '../protocol/schemas.mjs'

const seed = Number(process.env.ELECTIONS_SEED ?? 1)
const casesMax = 20_000

const ascending = (ids) => [...ids].sort((a, b) => a - b)

/** A reachable partition state and a requested change. */
function randomCase(prng) {
  const some = (ids, chance) => ids.filter(() => prng.chance(chance))
  const replicas = prng.pick([
    [1, 2, 3],
    [3, 1, 2],
    [2, 1],
    [4, 2, 1, 3],
  ])
  const minIsr = prng.between(1, 4)
  const enough = Math.min(minIsr, replicas.length)
  const elrEnabled = prng.chance(0.8)
  const drawn = some(replicas, 0.5)
  const isr = drawn.length > 0 || elrEnabled ? drawn : replicas.slice(0, 1)
  const others = replicas.filter((id) => !isr.includes(id))
  const elr = elrEnabled && isr.length < enough ? ascending(some(others, 0.6).slice(0, enough - isr.length)) : []
  const leader = isr.length > 0 && prng.chance(0.8) ? prng.pick(isr) : -1
  const active = some([1, 2, 3, 4], 0.6)
  const gone = replicas.filter((id) => !active.includes(id))
  const lastKnownElr = elrEnabled && isr.length === 0 && gone.length > 0 && prng.chance(0.7) ? [prng.pick(gone)] : []
  const lossy = elrEnabled && gone.length > 0 && prng.chance(0.3) ? [prng.pick(gone)] : []
  return {
    partition: { replicas, isr, elr, lastKnownElr, leader, recovery: prng.chance(0.8) ? 0 : 1 },
    // Only a leader adds a replica to the ISR.
    target: {
      isr: randomTarget(prng, isr.length + elr.length === 0 ? [] : replicas, isr, active, lossy),
      lossy,
      election: prng.pick(['preferred', 'online', 'unclean']),
    },
    active,
    minIsr: enough,
    elrEnabled,
  }
}

/** A target ISR: inactive replicas leave, an active replica joins, or the ISR is not specified. */
function randomTarget(prng, replicas, isr, active, lossy) {
  if (lossy.length > 0) return isr.filter((id) => !lossy.includes(id))
  if (prng.chance(0.3)) return undefined
  if (prng.chance(0.5)) return isr.filter((id) => active.includes(id) || prng.chance(0.4))
  const joining = replicas.find((id) => !isr.includes(id) && active.includes(id))
  return joining === undefined ? isr : [...isr, joining]
}

const listText = (ids) => (ids === null || ids === undefined ? '=' : ids.length === 0 ? '-' : ids.join(','))

const lineOf = ({ partition, target, active, minIsr, elrEnabled }) =>
  [
    ...[partition.replicas, partition.isr, partition.elr, partition.lastKnownElr].map(listText),
    partition.leader,
    partition.recovery,
    listText(active),
    minIsr,
    elrEnabled,
    target.election,
    listText(target.isr),
    listText(target.lossy),
  ].join(' ')

function oursOf(partitionChange, { partition, target, active, minIsr, elrEnabled }) {
  const unassigned = 'AAAAAAAAAAAAAAAAAAAAAQ'
  const { elr, recovery, ...rest } = partition
  const image = {
    ...rest,
    topicId: 'AAAAAAAAAAAAAAAAAAAAeA',
    partition: 0,
    removingReplicas: [],
    addingReplicas: [],
    leaderRecoveryState: recovery,
    leaderEpoch: 7,
    partitionEpoch: 9,
    directories: partition.replicas.map(() => unassigned),
    eligibleLeaderReplicas: elr,
    lastIsr: { complete: [], presumed: [], isInDoubt: false },
  }
  const { isr, ...others } = target
  const change = partitionChange(image, isr === undefined ? others : target, {
    chooseLeader: (candidates) => candidates[0],
    isExcluded: () => false,
    isInMaintenance: () => false,
    metadataVersion: 30,
    isActive: (id) => active.includes(id),
    hasReplica: () => true,
    minIsr,
    elrEnabled,
    hasHeartbeat: () => true,
    comparesLogs: () => false,
    tracksLastIsr: false,
    directoryFor: () => unassigned,
  })
  if (change === null) return '-'
  const sorted = (ids) => listText(ids === null ? null : ascending(ids))
  const number = (value, none) => (value === none ? '=' : String(value))
  const lists = [change.eligibleLeaderReplicas, change.lastKnownElr].map(sorted)
  return [sorted(change.isr), number(change.leader, -2), number(change.leaderRecoveryState, -1), ...lists].join(' ')
}

/** Omits the last known ELR, unless the change empties the ISR of a partition whose replicas have lost nothing. */
function comparable(change, { target }) {
  const fields = change.split(' ')
  if (fields[0] === '-' && fields[1] === '-1' && target.lossy.length === 0) return change
  return fields.slice(0, 4).every((it) => it === '=') ? '-' : fields.slice(0, 4).join(' ')
}

describe('partition changes', { skip: without('java') }, () => {
  test(`${casesMax} random changes match Kafka`, async () => {
    const { partitionChange } = await load('controller', 'state', 'partitions', 'partition-change.js')
    const { Prng } = await load('base', 'prng.js')
    const prng = new Prng(seed)
    const cases = Array.from({ length: casesMax }, () => randomCase(prng))
    const lines = cases.map(lineOf)
    const theirs = runJava('Changes', [], lines, 'controller')
    const different = cases.flatMap((one, at) => {
      const ours = oursOf(partitionChange, one)
      return comparable(ours, one) === comparable(theirs[at], one) ? [] : [`${lines[at]}\n  Kafka: ${theirs[at]}\n  here:  ${ours}`]
    })
    assert.deepEqual(different.slice(0, 5), [], `${different.length} changes differ (seed ${seed})`)
    const kinds = new Set(theirs.map((it) => it.replaceAll(/\d/g, 'n')))
    assert.ok(kinds.size > 20, `${kinds.size} kinds of changes`)
  })
})
