import { minIsrOriginKey } from '../config/default-min-isr.ts'
import type { ConfigLayer } from '../config/primitives.ts'
import { isConsoleLoginKey } from './console-logins.ts'
import { isDeletedEpochsKey } from './deleted-epochs.ts'
import { lastBackupsKey } from './last-backups.ts'
import { isMirrorKey } from './mirrors.ts'
import { isGrowthKey } from './replica-growth.ts'
import { schemaIdsKey } from './schema-ids.ts'
import { isTieringKey } from './tiered-topics.ts'
import { isTimelineKey } from './timeline.ts'

/** Only the controller writes these config keys, and the config APIs do not show them. */
export function isControllerKey(name: string): boolean {
  return (
    isMirrorKey(name) ||
    isTieringKey(name) ||
    isTimelineKey(name) ||
    isDeletedEpochsKey(name) ||
    isConsoleLoginKey(name) ||
    isGrowthKey(name) ||
    name === schemaIdsKey ||
    name === minIsrOriginKey ||
    name === lastBackupsKey
  )
}

export function withoutControllerKeys(configs: ConfigLayer): ConfigLayer {
  return new Map([...configs].filter(([name]) => !isControllerKey(name)))
}
