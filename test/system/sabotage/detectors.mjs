// The detectors: each runs one seed of a simulation and returns the violation, or null. This file is bundled with the mutated or the
// unmodified product.
import { violatedRule, simulateGroups } from '../../../src/sim/groups/simulate-groups.ts'
import { drawOptions as drawGroups } from '../../../src/sim/groups/options.ts'
import { runSeed } from '../../../src/sim/campaign/run-seed.ts'
import { runSeed as runDelays } from '../../../src/sim/campaign/share/delays/run-seed.ts'
import { runSeed as runCondition } from '../../../src/sim/client/conditions/run-seed.ts'
import { runSeed as runBackupTimer } from '../../../src/sim/backup-timer/run-seed.ts'
import { runSeed as runTransactionLoss } from '../../../src/sim/transaction-loss/run-seed.ts'
import { runSeed as runCombined } from '../../../src/sim/combined/run-seed.ts'
import { simulateElections } from '../../../src/sim/elections/simulate-elections.ts'
import { simulateJournal } from '../../../src/sim/journal/simulate-journal.ts'
import { runSeed as runPlannedWork } from '../../../src/sim/leader-changes/planned-work.ts'
import { runSeed as runStalledDisks } from '../../../src/sim/leader-changes/stalled-disks.ts'
import { simulateLogCrash } from '../../../src/sim/log-crash.ts'
import { runSeed as runPair } from '../../../src/sim/mirroring/run-seed.ts'
import { simulateQuorumPowerLoss } from '../../../src/sim/quorum-power-loss.ts'
import { drawVoterChanges, oneFollowerIsolated } from '../../../src/sim/raft-simulation-options.ts'
import { simulate } from '../../../src/sim/raft-simulation.ts'
import { runSeed as runRestores } from '../../../src/sim/restores/run-seed.ts'
import { simulateReplication } from '../../../src/sim/replication/simulate-replication.ts'
import { runSeed as runTiered } from '../../../src/sim/tiered-storage/run-seed.ts'

/** @typedef {{ rule: string, line: string }} Finding `rule`: the invariant or the error class; `line`: the first line of the message */

const ruleNames = /\b(?:REP|RAFT|ZK|D|G|H|S|T|P)-\d+/

/** @returns {Finding} */
function findingOf(error, rule = null) {
  const text = error instanceof Error ? error.message : String(error)
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error
  const name = cause instanceof Error ? cause.name : 'error'
  const output = text.split('\n').find((line) => line.trim() !== '') ?? ''
  return {
    rule: rule ?? ruleNames.exec(output)?.[0] ?? (name === 'Error' || name === 'SimulationFailure' ? 'assertion' : name),
    line: output,
  }
}

function findingOfSeed({ failure }) {
  return failure === null ? null : { rule: failure.rule, line: failure.message.split('\n')[0] ?? '' }
}

/** The seed's options, restricted to groups of the given kinds; null if the seed has no such group. */
function groupsOptions(seed, { kinds, ...world }) {
  const drawn = drawGroups(seed)
  const groups = drawn.groups.filter(({ kind }) => kinds === undefined || kinds.includes(kind))
  return groups.length === 0 ? null : { ...drawn, ...world, groups }
}

/** The simulations by name. Each takes a seed and the mutant's option overrides, and throws, returns a finding or returns null. */
const simulations = {
  quorum: (seed, overrides) => void simulate(seed, overrides),
  /** Isolates one follower at a time while the majority stays connected. The leader must not be deposed. */
  'quorum with a stable majority': (seed, overrides) => {
    const { lateElections } = simulate(seed, { ...oneFollowerIsolated, ...overrides })
    return lateElections === 0 ? null : { rule: 'RAFT-13', line: `${lateElections} elections while a majority was connected` }
  },
  'quorum with voter changes': (seed, overrides) => void simulate(seed, { ...drawVoterChanges(seed), ...overrides }),
  /** Quorum nodes with their files, under power loss. */
  'quorum nodes': (seed) => simulateQuorumPowerLoss(seed),
  replication: (seed, overrides) => void simulateReplication(seed, overrides),
  log: (seed) => simulateLogCrash(seed),
  journal: async (seed) => {
    await simulateJournal(seed)
  },
  elections: (seed, overrides) => void simulateElections(seed, overrides),
  groups: (seed, overrides) => {
    const options = groupsOptions(seed, overrides)
    if (options !== null) simulateGroups(seed, undefined, options)
  },
  cluster: async (seed, { plan, ...overrides }) => {
    const result = await runSeed(seed, {
      overrides: { hasBoundarySettings: false, transactions: null, ...overrides },
      ...(plan === undefined ? {} : { plan }),
    })
    return findingOfSeed(result)
  },
  'share-delays': async (seed, overrides) => findingOfSeed(await runDelays(seed, { overrides })),
  'planned-work': async (seed, overrides) => findingOfSeed(await runPlannedWork(seed, { overrides })),
  'stalled-disks': async (seed, overrides) => findingOfSeed(await runStalledDisks(seed, { overrides })),
  'client conditions': async (seed, overrides) => findingOfSeed(await runCondition(seed, { overrides })),
  mirroring: async (seed, overrides) => findingOfSeed(await runPair(seed, { overrides })),
  'tiered storage': async (seed, overrides) => findingOfSeed(await runTiered(seed, { overrides })),
  restores: async (seed, overrides) => findingOfSeed(await runRestores(seed, { overrides })),
  combined: async (seed, overrides) => findingOfSeed(await runCombined(seed, { overrides })),
  'transaction-loss': async (seed, overrides) => findingOfSeed(await runTransactionLoss(seed, { overrides })),
  'backup-timer': async (seed, overrides) => findingOfSeed(await runBackupTimer(seed, { overrides })),
}

/** @returns {Promise<Finding | null>} */
export async function detect(name, seed, overrides) {
  try {
    return (await simulations[name](seed, overrides)) ?? null
  } catch (error) {
    return findingOf(error, name === 'groups' ? violatedRule(error) : null)
  }
}
