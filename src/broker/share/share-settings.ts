import { groupOverride } from '../../config/group-rules.ts'
import { noLayer } from '../../config/layers.ts'
import { type OffsetReset, parseOffsetReset } from '../../config/offset-reset.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import type { BoundedDefault, SharePartitionConfigs } from '../../config/share-partition-configs.ts'
import type { SharePartitionSettings } from '../../coordinators/share/partition/types.ts'
import { clamped } from '../coordinators/group-settings.ts'

/** The effective configuration of one share group on the leaders of its partitions. */
export interface ShareSettings extends SharePartitionSettings {
  readonly readCommitted: boolean
  readonly offsetReset: OffsetReset
}

/** A group's overrides, else the broker's values. Numbers are clamped to this broker's bounds, and unparsable overrides are ignored. */
export function shareSettingsOf(layer: ConfigLayer | undefined, config: SharePartitionConfigs, deadLetters: boolean): ShareSettings {
  const own = layer ?? noLayer
  const bounded = (name: string, { value, min, max }: BoundedDefault): number => clamped(groupOverride(own, name) ?? value, min, max)
  const text = (name: string): string => own.get(name)?.trim() ?? ''
  return {
    deliveryCountLimit: bounded('share.delivery.count.limit', config.deliveryCountLimit),
    maxRecordLocks: bounded('share.partition.max.record.locks', config.recordLocksMax),
    recordLockDurationMs: bounded('share.record.lock.duration.ms', config.recordLockDurationMs),
    renewEnabled: text('share.renew.acknowledge.enable').toLowerCase() !== 'false',
    deadLetters,
    readCommitted: text('share.isolation.level') === 'read_committed',
    offsetReset: parseOffsetReset(text('share.auto.offset.reset')) ?? { kind: 'latest' },
  }
}
