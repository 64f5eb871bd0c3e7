import { LogRateLimiter } from '../../base/log-rate-limiter.ts'
import type { Clock, Log } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'

const intervalMs: Millis = 3_600_000
const groupsMax = 1_000

const texts = {
  'no-offset': {
    event: 'has no offset in a partition',
    risk: 'If it read the topic on the other site and resets to the latest offset, it skips records',
    option: '--to start',
  },
  'no-epoch': {
    event: 'sent a commit without a leader epoch beyond the copied records',
    risk: 'If its consumer uses assign() and kept running through the failover, it may have skipped records',
    option: '--to-switch',
  },
}

/**
 * Logs the groups that may skip records after a failover. Their requests equal those of groups that skip nothing, so only an operator can
 * decide (decision 0142).
 */
export function unverifiedGroupLog(clock: Clock, log: Log, cause: keyof typeof texts): (group: string, topic: string) => void {
  const limiter = new LogRateLimiter(intervalMs, groupsMax)
  const { event, risk, option } = texts[cause]
  return (group, topic) => {
    if (!limiter.admit(clock.mono(), group)) return
    const message = `Group ${JSON.stringify(group)} ${event} of failed-over topic ${topic}. ${risk}: stop it, and run "odradek group reset" with ${option}.`
    log.write('info', 'mirror-group-unverified', message, { group, topic })
  }
}
