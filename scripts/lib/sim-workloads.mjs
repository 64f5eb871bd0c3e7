// The simulations of `npm run sim`: those of one core, and the workloads of `--kind cluster`.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

/**
 * Each loads the function that simulates one seed, and throws if the seed fails. `load` imports a file of src/sim.
 * @type {Readonly<Record<string, (load: (module: string) => Promise<any>) => Promise<(seed: number) => unknown>>>}
 */
export const coreSimulations = {
  quorum: async (load) => (await load('raft-simulation')).simulate,
  voters: async (load) => {
    const { simulate } = await load('raft-simulation')
    const { drawVoterChanges } = await load('raft-simulation-options')
    return (seed) => simulate(seed, drawVoterChanges(seed))
  },
  replication: async (load) => (await load('replication/simulate-replication')).simulateReplication,
  log: async (load) => (await load('log-crash')).simulateLogCrash,
  journal: async (load) => (await load('journal/simulate-journal')).simulateJournal,
  elections: async (load) => (await load('elections/simulate-elections')).simulateElections,
  groups: async (load) => (await load('groups/simulate-groups')).simulateGroups,
}

/**
 * @typedef {object} Workload
 * @property {string} module the file in src/sim that exports `runSeed`
 * @property {'faults' | 'steps'} [shrinks] the list that `--shrink` minimizes: the campaign's fault plan, or the `steps` of a scenario's
 * options, if no step needs an earlier one
 * @property {string} summary
 */

/** @type {Readonly<Record<string, Workload>>} */
export const workloads = {
  mixed: { module: 'campaign/run-seed', shrinks: 'faults', summary: 'run producers, groups and transactions (the default)' },
  share: { module: 'campaign/run-seed', shrinks: 'faults', summary: 'run a share group in place of the other groups and the transactions' },
  'share-delays': {
    module: 'campaign/share/delays/run-seed',
    shrinks: 'steps',
    summary: "run delayed jobs through kills, pauses, purges and a month's absence",
  },
  client: {
    module: 'client/conditions/after-faults',
    shrinks: 'faults',
    summary: 'run applications on odradek/client in place of the other clients',
  },
  'client-classic': {
    module: 'client/conditions/after-faults',
    shrinks: 'faults',
    summary: 'the client workload, on brokers that offer only the classic group protocol',
  },
  'client-conditions': {
    module: 'client/conditions/run-seed',
    summary: 'only the second part of the client workload: backlogs, quotas, idle periods, reused addresses',
  },
  partial: { module: 'campaign/run-seed', shrinks: 'faults', summary: 'run default clients through one lasting partial network fault' },
  slow: { module: 'campaign/run-seed', shrinks: 'faults', summary: 'run default clients on slow disks, links or CPUs, and fail a node' },
  'stalled-disks': { module: 'leader-changes/stalled-disks', summary: 'stall the disks of several brokers, or slow down all of them' },
  'planned-work': {
    module: 'leader-changes/planned-work',
    shrinks: 'steps',
    summary: 'write with acks=1 through moves, restarts, drains and preferred elections',
  },
  repair: { module: 'campaign/run-seed', shrinks: 'faults', summary: 'lose brokers for good, with replica repair and balancing on' },
  mirroring: { module: 'mirroring/run-seed', summary: 'run two clusters through mirroring, switches and failbacks' },
  'tiered-storage': { module: 'tiered-storage/run-seed', summary: 'tier a topic to a faulty store, and restore it into a new cluster' },
  restores: { module: 'restores/run-seed', summary: 'restore older disks and metadata, unmount volumes, and cut all power' },
  blackouts: { module: 'blackouts/run-seed', summary: 'cut all power repeatedly, with bad disks, failed fsyncs and late hosts' },
  retention: { module: 'retention/run-seed', shrinks: 'steps', summary: 'give one broker a wrong clock or retention, and fail others' },
  'transaction-loss': {
    module: 'transaction-loss/run-seed',
    shrinks: 'steps',
    summary: "run transactions while their coordinator's log loses records",
  },
  combined: { module: 'combined/run-seed', summary: 'run all features in one cluster, through long absences and recoveries' },
  backups: { module: 'combined/run-seed', summary: 'shorter combined runs, with more backups and restores' },
  'backup-timer': {
    module: 'backup-timer/run-seed',
    shrinks: 'steps',
    summary: 'keep an hourly backup running through disasters and restores',
  },
  queues: {
    module: 'combined/queues/run-seed',
    shrinks: 'steps',
    summary: 'run a queue through switches of sites, restores, elections and deploys',
  },
}

/** Imports a file of src/sim from a build. @param {string} dist @param {string} module */
export function loadSimulation(dist, module) {
  return import(pathToFileURL(join(dist, 'sim', `${module}.js`)).href)
}

/** The functions that run one seed of a workload, and describe its failure. @param {string} dist @param {string} workload */
export async function loadRunner(dist, workload) {
  const { describeFailure } = await loadSimulation(dist, 'scenario/seed-result')
  const { runSeed } = await loadSimulation(dist, workloads[workload].module)
  return { runSeed, describeFailure }
}

/** One line of `--help` for each workload. */
export function describeWorkloads() {
  return Object.entries(workloads)
    .map(([name, { shrinks, summary }]) => `    ${shrinks === undefined ? ' ' : '*'} ${name.padEnd(20)}${summary}\n`)
    .join('')
}
