// All mutants by subject, and the known bugs that cannot have a mutant.
import { clusterMutants } from './mutants/cluster.mjs'
import { durableMutants } from './mutants/durable.mjs'
import { eligibleMutants } from './mutants/eligible.mjs'
import { ensembleMutants } from './mutants/ensemble.mjs'
import { groupsMutants } from './mutants/groups.mjs'
import { quorumMutants } from './mutants/quorum.mjs'
import { replicationMutants } from './mutants/replication.mjs'
import { silentMutants } from './mutants/silent.mjs'
import { storageMutants } from './mutants/storage.mjs'

/**
 * @typedef {{
 *   subject: string,
 *   name: string,
 *   history: string,
 *   rule: string,
 *   edits: readonly { file: string, find: string, replace: string }[],
 *   detectors: readonly ({ simulation: string, seeds: number, from?: number, overrides?: object } | { test: string })[],
 * }} Mutant
 * `history` gives the origin of the bug, and `rule` the invariant that it violates. `edits` apply to files in src/, where each `find` must
 * occur exactly once. Simulations run in the listed order, followed by test files.
 */

const of = (subject, mutants) => mutants.map((mutant) => ({ subject, ...mutant }))

/** @type {readonly Mutant[]} */
export const mutants = [
  ...of('Replication', [...replicationMutants, ...eligibleMutants]),
  ...of('Quorum', quorumMutants),
  ...of('Storage', [...storageMutants, ...durableMutants, ...silentMutants]),
  ...of('Groups', groupsMutants),
  ...of('Brokers', clusterMutants),
  ...of('ZooKeeper', ensembleMutants),
]

const noTransactions = 'Transactions are not supported: a transactional id is rejected.'

/** Known bugs in features that Odradek does not have. */
export const notApplicable = [
  { name: 'AddPartitionsToTxn races with an abort and leaves a hanging transaction (KIP-890)', why: noTransactions },
  { name: 'a retried EndTxn ends the next transaction (Jepsen 2024)', why: noTransactions },
  { name: 'InitProducerId does not bump the epoch', why: noTransactions },
  { name: 'a marker of an old coordinator epoch is accepted', why: noTransactions },
  { name: 'the last stable offset ignores a pending transaction', why: noTransactions },
  { name: "a transaction's offsets are visible before it commits", why: noTransactions },
]
