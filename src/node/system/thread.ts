import type { Thread } from '../../base/ports.ts'
import { diskActivity } from './disk-activity.ts'

export const systemThread: Thread = {
  times() {
    const { user, system } = process.cpuUsage()
    return { cpuMs: (user + system) / 1000, diskMs: diskActivity.blockedMs }
  },
  spin(ms) {
    const until = performance.now() + ms
    while (performance.now() < until);
  },
}
