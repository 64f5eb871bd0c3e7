import { CORDONED_LOG_DIRS } from '../../config/cordoned-log-dirs.ts'
import { type ConfigResource, ResourceType } from '../../metadata/configs-image.ts'
import { hasCordonedDirectories } from '../../metadata/metadata-version.ts'
import { done, type Outcome, refused } from '../outcome.ts'
import type { ControllerState } from '../state.ts'

/** Validates a change of `cordoned.log.dirs` (KIP-1066, ConfigurationControlManager). Deleting the setting is always allowed. */
export function cordonRefusal(state: ControllerState, resource: ConfigResource, config: string, value: string | null): Outcome {
  if (config !== CORDONED_LOG_DIRS || resource.type !== ResourceType.BROKER || value === null) return done
  if (!hasCordonedDirectories(state.image.metadataVersion))
    return refused('INVALID_CONFIG', `The ${config} configuration value cannot be set because it requires metadata.version >= 4.3-IV0`)
  return done
}
