import type { ConfigKey } from '../../../config/config-key.ts'
import { repairKeys } from '../../../config/tables/repair.ts'
import { validateValue } from '../../../config/values.ts'
import type { ControllerState } from '../state.ts'

/** A disabled delay is Infinity. */
export type RepairSettings = Readonly<Record<keyof typeof repairKeys, number>>

export function repairSettings({ image, settings }: ControllerState): RepairSettings {
  const layers = [image.configs.clusterDefaults(), settings.staticConfig]
  const read = (key: ConfigKey): number => {
    // A controller that does not know the key stores any value.
    const text = layers.map((it) => it.get(key.name)).find((it) => it !== undefined && validateValue(key, it) === null)
    const value = Number(text ?? key.default)
    return value < 0 ? Infinity : Math.min(value, Number.MAX_SAFE_INTEGER)
  }
  return {
    repairDelayMs: read(repairKeys.repairDelayMs),
    missingPercentMax: read(repairKeys.missingPercentMax),
    bytesPerSecond: read(repairKeys.bytesPerSecond),
    balanceDelayMs: read(repairKeys.balanceDelayMs),
    diskPercentMax: read(repairKeys.diskPercentMax),
  }
}
