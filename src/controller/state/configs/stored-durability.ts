// A cluster that the chart of 0.8.0 created has a cluster-wide `log.flush.interval.messages=1` and a mark. The value stays, because a
// rollback needs it. It overrides the nodes' files, so a controller whose file sets another one removes it.
import type { Log } from '../../../base/ports.ts'
import { FLUSH_INTERVAL } from '../../../config/durability-choice.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { timelineResource } from '../../../metadata/timeline.ts'
import type { ControllerState, RecordBatch } from '../state.ts'

const markKey = 'odradek.created.durable'

/** Runs when a controller becomes active. */
export function maybeRemoveStoredDurability({ image: { configs }, settings }: ControllerState, out: RecordBatch, log?: Log): void {
  const isStored =
    configs.of(timelineResource.type, timelineResource.name).has(markKey) && configs.clusterDefaults().get(FLUSH_INTERVAL) === '1'
  const chosen = settings.staticConfig.get(FLUSH_INTERVAL)?.trim() ?? '1'
  if (!isStored || Number(chosen) === 1) return
  out.add('config', { resourceType: ResourceType.BROKER, resourceName: '', name: FLUSH_INTERVAL, value: null })
  out.add('config', { resourceType: timelineResource.type, resourceName: timelineResource.name, name: markKey, value: null })
  const message =
    `Removing the cluster-wide ${FLUSH_INTERVAL}=1, because this controller is configured with ${FLUSH_INTERVAL}=${chosen}. ` +
    'A power loss on several brokers can now lose acknowledged records.'
  log?.write('warn', 'durability-default-removed', message)
}
