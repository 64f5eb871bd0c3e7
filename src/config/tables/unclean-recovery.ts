import { boolean } from '../config-key.ts'

export const uncleanRecoveryKey = boolean('odradek.unclean.recovery.enable', true, 'medium', {
  mode: 'cluster-wide',
  does:
    'Whether the controller [elects the most complete log](../operations/recovery.md#a-partition-without-a-leader) when all replicas of a ' +
    'partition are back and all may have lost data. If false, the partition waits for an unclean election.',
})
