import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { uptime } from 'node:os'
import type { Millis } from '../../base/units.ts'
import { estimatedBootId } from '../../log/directory/boot-ids.ts'

const sysctlTimeoutMs: Millis = 5_000

/** The UUID that the kernel generates at boot. Windows has none. Throws if it cannot be read. */
export function readBootId(): string | null {
  if (process.platform === 'win32') return null
  const text =
    process.platform === 'darwin'
      ? execFileSync('/usr/sbin/sysctl', ['-n', 'kern.bootsessionuuid'], { encoding: 'latin1', stdio: 'pipe', timeout: sysctlTimeoutMs })
      : readFileSync('/proc/sys/kernel/random/boot_id', 'latin1')
  // A container may mask the file with an empty one, which would be the same after every boot.
  return /^[0-9a-f-]{32,36}$/i.exec(text.trim())?.[0] ?? null
}

let estimate: string | undefined

/** See `estimatedBootId`. Constant within a thread, whatever happens to the clock. */
export function estimateBootId(): string {
  return (estimate ??= estimatedBootId(Date.now() - uptime() * 1000))
}
