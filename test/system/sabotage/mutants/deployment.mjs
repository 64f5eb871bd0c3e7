// Bugs in the commands that change hosts and members.

/** @type {readonly import('../mutants.mjs').Mutant[]} */
export const deploymentMutants = [
  {
    name: 'a roll confirms a node as soon as it is in sync',
    history: 'A release that fails only once it leads partitions can no longer be reverted',
    rule: 'OP-1',
    edits: [{ file: 'cli/deploy/apply/roll.ts', find: 'if (now - watch.inSyncSince < settleMs) return', replace: '' }],
    detectors: [{ test: 'cli/deploy/apply/roll.test.ts' }],
  },
  {
    name: 'a change of members reads a damaged directory that the user has not named',
    history: 'An unreadable cluster directory stopped the commands that a recovery needs',
    rule: 'OP-2',
    edits: [
      {
        file: 'cli/cluster/membership.ts',
        find: 'usualDirectories(context)',
        replace: "[context.flags.commandConfig.replace(/.admin.client.properties$/, '')]",
      },
    ],
    detectors: [{ test: 'cli/cluster/membership.test.ts' }],
  },
  {
    name: 'an upgrade forgets the choice of replication',
    history: 'Release 0.8.0 stores that choice as a missing setting, which later releases read as fsync',
    rule: 'OP-3',
    edits: [{ file: 'cli/deploy/release-defaults.ts', find: 'return isUpgrade && ', replace: 'return false && ' }],
    detectors: [{ test: 'cli/deploy/apply/release-change.test.ts' }],
  },
  {
    name: 'a durable cluster returns to 0.8.0 without its flush interval',
    history: 'Release 0.8.0 does not fsync without that setting',
    rule: 'OP-3',
    edits: [{ file: 'cli/deploy/release-defaults.ts', find: '(it ?? value) === value', replace: 'it === value' }],
    detectors: [{ test: 'cli/deploy/apply/release-change.test.ts' }],
  },
  {
    name: "an upgrade overwrites an operator's cluster-wide flush interval",
    history: 'A file of 0.8.0 without the setting seemed to be the source of that value',
    rule: 'OP-3',
    edits: [
      {
        file: 'cli/deploy/release-defaults.ts',
        find: 'new Map([[FLUSH_INTERVAL, replicationInterval], ...settings])',
        replace: 'settings',
      },
    ],
    detectors: [{ test: 'cli/deploy/apply/release-change.test.ts' }],
  },
]
