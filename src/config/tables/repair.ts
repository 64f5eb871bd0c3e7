import { atLeast, between, boolean, type ConfigKey, int, long, string } from '../config-key.ts'

const mode = 'cluster-wide'

/** The keys of the controller's automatic moves. The active controller reads them. */
export const repairKeys = {
  repairDelayMs: long('odradek.replica.repair.delay.ms', -1, 'high', {
    mode,
    valid: atLeast(-1),
    does: 'Time after which the controller [copies the replicas of a missing broker](../operations/repair.md) to other brokers. -1 disables repair.',
  }),
  missingPercentMax: int('odradek.replica.repair.max.missing.percent', 40, 'low', {
    mode,
    valid: between(0, 100),
    does: 'Repair pauses while more than this share of the brokers is missing. A single missing host never pauses it.',
  }),
  bytesPerSecond: long('odradek.replica.repair.bytes.per.second', 32 * 1024 ** 2, 'medium', {
    mode,
    valid: atLeast(10_000),
    does: 'Rate at which each broker copies replicas for automatic repair, balancing and growth.',
  }),
  balanceDelayMs: long('odradek.replica.balance.delay.ms', -1, 'medium', {
    mode,
    valid: atLeast(-1),
    does:
      'Time for which the cluster must be stable before the controller [fills new brokers and relieves full disks]' +
      '(../operations/repair.md#fill-new-brokers-and-relieve-full-disks). -1 disables balancing.',
  }),
  diskPercentMax: int('odradek.replica.balance.disk.percent', 85, 'low', {
    mode,
    valid: between(20, 100),
    does: 'Disk usage above which balancing moves replicas away. It fills no disk beyond 10 percentage points less.',
  }),
  isGrowthEnabled: boolean('odradek.replica.growth.enable', true, 'medium', {
    mode,
    does: 'When hosts join, the controller [adds replicas](../operations/repair.md#grow-a-small-cluster) to the topics whose replication factor nobody chose, up to three.',
  }),
} satisfies Record<string, ConfigKey>

export const repairStateKey = string('odradek.replica.repair.state', null, 'low', {
  mode,
  does: "The controller's record of its automatic moves. Requests cannot change it.",
})
