import { oneOf, string } from '../config-key.ts'

export const durabilityDefaultKey = string('odradek.durability.default', null, 'medium', {
  valid: oneOf('fsync', 'replication'),
  does:
    'With `fsync`, the first controller of a new cluster stores the cluster-wide `log.flush.interval.messages=1`; an existing cluster is not ' +
    'changed. With `replication`, an elected controller removes a value that was stored that way. The [Helm chart](../operations/kubernetes.md#durability) sets it.',
})
