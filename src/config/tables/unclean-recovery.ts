import { atLeast, boolean, int } from '../config-key.ts'

export const uncleanRecoveryKey = boolean('odradek.unclean.recovery.enable', true, 'medium', {
  mode: 'cluster-wide',
  does:
    'Whether the controller [elects the most complete log](../operations/recovery.md#a-partition-without-a-leader) when all replicas of a ' +
    'partition are back and all may have lost data. If false, the partition waits for an unclean election, unless its topic is ' +
    'durable and its replicas show that nothing is lost.',
})

export const replicaWaitKey = int('odradek.unclean.recovery.wait.ms', 30_000, 'medium', {
  mode: 'cluster-wide',
  valid: atLeast(-1),
  does:
    'How long a partition with `flush.messages=1` and no leader [waits for a missing replica](../operations/recovery.md#a-partition-without-a-leader), ' +
    'once the other logs show that nothing is lost. If they cannot show that, it waits without limit, as it does with -1.',
})
