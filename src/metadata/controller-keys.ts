import type { ConfigLayer } from '../config/primitives.ts'
import { isMirrorKey } from './mirrors.ts'
import { isTieringKey } from './tiered-topics.ts'

/** Only the controller writes these config keys, and the config APIs do not show them. */
export function isControllerKey(name: string): boolean {
  return isMirrorKey(name) || isTieringKey(name)
}

export function withoutControllerKeys(configs: ConfigLayer): ConfigLayer {
  return new Map([...configs].filter(([name]) => !isControllerKey(name)))
}
