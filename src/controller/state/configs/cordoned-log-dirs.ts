import { CORDONED_LOG_DIRS, cordonedEntries } from '../../../config/cordoned-log-dirs.ts'
import { type ConfigResource, ResourceType } from '../../../metadata/configs-image.ts'
import { hasCordonedDirectories } from '../../../metadata/metadata-version.ts'
import type { RequestContext } from '../commands.ts'
import { done, type Outcome, refused } from '../outcome.ts'
import type { ControllerState } from '../state.ts'

/**
 * Validates a change of `cordoned.log.dirs` (KIP-1066, ConfigurationControlManager). Only the broker knows its paths, so a request sent
 * directly to a controller may only remove entries.
 */
export function cordonRefusal(
  state: ControllerState,
  resource: ConfigResource,
  config: string,
  value: string | null,
  context: RequestContext,
): Outcome {
  if (config !== CORDONED_LOG_DIRS || resource.type !== ResourceType.BROKER || value === null) return done
  if (!hasCordonedDirectories(state.image.metadataVersion))
    return refused('INVALID_CONFIG', `The ${config} configuration value cannot be set because it requires metadata.version >= 4.3-IV0`)
  const current = cordonedEntries(state.image.configs.of(resource.type, resource.name).get(config))
  if (context.isForwarded === true || cordonedEntries(value).every((entry) => current.includes(entry))) return done
  return refused(
    'INVALID_CONFIG',
    `When updating ${config} via controllers, the new value must be a subset of the current value. Send the request to the broker instead.`,
  )
}
