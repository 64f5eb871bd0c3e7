// The consequences of a change to a topic, for a preview.

export interface ToleratedFailures {
  /** Brokers that may be down while writes with acks=all continue. */
  readonly writes: number
  /** Disks that may be lost, at worst, without losing a record that was acknowledged with acks=all. */
  readonly records: number
}

/** As in Kafka, the effective minimum ISR is at most the replication factor. */
export function toleratedFailures(replicationFactor: number, minInsyncReplicas: number): ToleratedFailures {
  const minIsr = Math.min(minInsyncReplicas, replicationFactor)
  return { writes: replicationFactor - minIsr, records: minIsr - 1 }
}

/** The share of keys whose hash, modulo the partition count, changes. */
export function movedKeyShare(previousCount: number, count: number): number {
  const gcd = (a: number, b: number): number => (b === 0 ? a : gcd(b, a % b))
  return 1 - gcd(previousCount, count) / count
}

export interface ConfigDifference {
  readonly name: string
  readonly oldValue: string | null
  /** Null returns the property to its default. */
  readonly newValue: string | null
}

/** Warns of a change that can delete records or stop writes. The values must be valid. */
export function configWarning({ name, oldValue, newValue }: ConfigDifference, replicationFactor: number): string | null {
  if (oldValue === newValue) return null
  switch (name) {
    case 'retention.ms':
    case 'retention.bytes': {
      if (newValue === null) return `If the default of ${name} is lower, records beyond it will be deleted.`
      const limitOf = (value: string | null): number => (Number(value ?? -1) < 0 ? Infinity : Number(value))
      return limitOf(newValue) < limitOf(oldValue) ? `Records beyond the lower ${name} will be deleted. This cannot be undone.` : null
    }
    case 'cleanup.policy': {
      if (newValue === null) return 'If the default cleanup.policy differs, it may delete records that the topic keeps at present.'
      const isAdded = (policy: string): boolean => newValue.includes(policy) && oldValue?.includes(policy) !== true
      if (isAdded('compact'))
        return 'Compaction will delete all but the last record of each key, and records without a key will be refused.'
      return isAdded('delete') ? 'Records beyond the retention limits will be deleted, including the last record of a key.' : null
    }
    case 'min.insync.replicas': {
      if (newValue === null) return null
      const { writes, records } = toleratedFailures(replicationFactor, Number(newValue))
      if (writes === 0) return 'Writes with acks=all will stop when one replica is out of sync.'
      return records === 0 ? 'An acknowledged record may have only one copy, so the loss of one disk can lose it.' : null
    }
    case 'unclean.leader.election.enable':
      return newValue?.toLowerCase() === 'true' ? 'A replica outside the ISR may become leader, which loses acknowledged records.' : null
    default:
      return null
  }
}
