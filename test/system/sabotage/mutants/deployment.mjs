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
]
