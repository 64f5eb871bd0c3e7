import type { ConfigKey } from '../../../config/config-key.ts'
import { repairKeys } from '../../../config/tables/repair.ts'
import { clusterSetting, type ControllerState } from '../state.ts'

/** A disabled delay is Infinity. */
export type RepairSettings = { readonly [K in keyof typeof repairKeys]: K extends 'isGrowthEnabled' ? boolean : number }

export function repairSettings(state: ControllerState): RepairSettings {
  const read = (key: ConfigKey): number => {
    const value = Number(clusterSetting(state, key))
    return value < 0 ? Infinity : Math.min(value, Number.MAX_SAFE_INTEGER)
  }
  return {
    repairDelayMs: read(repairKeys.repairDelayMs),
    missingPercentMax: read(repairKeys.missingPercentMax),
    bytesPerSecond: read(repairKeys.bytesPerSecond),
    balanceDelayMs: read(repairKeys.balanceDelayMs),
    diskPercentMax: read(repairKeys.diskPercentMax),
    isGrowthEnabled: clusterSetting(state, repairKeys.isGrowthEnabled) === true,
  }
}
