// Checks the promise of `dynamic-settings.ts` on its result, without sharing any of its code.
import { assert } from '../../base/assert.ts'
import type { ClusterWideSetting } from '../../config/cluster-wide.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import type { DynamicPlan, HostSettings } from './dynamic-settings.ts'

export function assertWritesAreIntended(
  { writes }: DynamicPlan,
  hosts: readonly HostSettings[],
  settings: readonly ClusterWideSetting[],
): void {
  for (const { name, valueIn } of settings) {
    for (const { after } of writes.filter((it) => it.name === name)) {
      const hasValue = (file: ConfigLayer): boolean => valueIn(file) === after
      const accepts = ({ intended, installed, isSelected }: HostSettings): boolean =>
        hasValue(intended) && (isSelected || (installed !== null && hasValue(installed.applied)))
      assert(hosts.every(accepts), `${name}=${after} would reach a host that must not get it`)
    }
  }
}
