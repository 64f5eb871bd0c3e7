import type { Ports } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import type { Right } from '../../security/acls/access-table.ts'
import { isPrefixed } from '../../security/acls/acl-index.ts'
import type { MatchingRule, Requester } from '../../security/acls/authorizer.ts'

const intervalMs: Millis = 10_000
const linesPerIntervalMax = 20
/** A client chooses the names, which can be 32 KiB long. */
const nameCharsMax = 256

/**
 * Logs denials in the words of Kafka's `kafka.authorizer.logger`. A client that retries gets one line per interval, so that it does not
 * hide the denials of others. The next line counts the denials that were not logged.
 */
export class DenialLog {
  private readonly ports: Pick<Ports, 'clock' | 'log'>
  private readonly logged = new Set<string>()
  private intervalEnd: Millis = -Infinity
  private unreported = 0

  constructor(ports: Pick<Ports, 'clock' | 'log'>) {
    this.ports = ports
  }

  report({ principal, clientHost }: Requester, apiName: string, { operation, resource }: Right, name: string, rule: MatchingRule): void {
    if (!this.hasCapacity()) return this.skip()
    const denial =
      `Principal = ${shortened(principal.text)} is Denied operation = ${operation} from host = ${clientHost} ` +
      `on resource = ${resource}:LITERAL:${shortened(name)} for request = ${apiName}`
    if (this.logged.has(denial)) return this.skip()
    this.logged.add(denial)
    const remedy = operation === 'CLUSTER_ACTION' ? ' If the client is a broker or controller, add its principal to super.users.' : ''
    const others = this.unreported === 0 ? '' : ` ${this.unreported} more denials were not logged since the last such line.`
    this.unreported = 0
    const fields = { principal: shortened(principal.text), host: clientHost, operation, resource, name: shortened(name) }
    this.ports.log.write('info', 'authorization-denied', `${denial} ${reason(rule)}.${remedy}${others}`, fields)
  }

  private hasCapacity(): boolean {
    const now = this.ports.clock.mono()
    if (now >= this.intervalEnd) {
      this.intervalEnd = now + intervalMs
      this.logged.clear()
    }
    return this.logged.size < linesPerIntervalMax
  }

  private skip(): void {
    this.unreported += 1
  }
}

function reason(rule: MatchingRule): string {
  if (rule === 'NotLoaded') return 'because only super users are allowed until this node has loaded the ACLs'
  if (typeof rule === 'string') return `based on rule ${rule}`
  const pattern = `${isPrefixed(rule) ? 'PREFIXED' : 'LITERAL'}:${shortened(rule.resourceName)}`
  return `based on rule MatchingAcl(DENY ${shortened(rule.principal)} from ${shortened(rule.host)} on ${pattern})`
}

function shortened(text: string): string {
  return text.length > nameCharsMax ? `${text.slice(0, nameCharsMax)}...` : text
}
