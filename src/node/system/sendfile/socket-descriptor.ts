import type { Socket } from 'node:net'
import { isEnabled } from '../fast-paths.ts'

/** The descriptor is undocumented, and absent on Windows and after a close. */
export function descriptorOf(socket: Socket): number | null {
  const fd: unknown = Reflect.get(Object(Reflect.get(socket, '_handle')), 'fd')
  return typeof fd === 'number' && fd >= 0 && isEnabled('socket-descriptor') ? fd : null
}
