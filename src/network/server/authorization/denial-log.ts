import { LogRateLimiter } from '../../../base/log-rate-limiter.ts'
import type { Ports } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import type { Right } from '../../../protocol/access-rules.ts'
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
  private readonly limiter = new LogRateLimiter(intervalMs, linesPerIntervalMax)

  constructor(ports: Pick<Ports, 'clock' | 'log'>) {
    this.ports = ports
  }

  report({ principal, clientHost }: Requester, apiName: string, { operation, resource }: Right, name: string, rule: MatchingRule): void {
    const denial =
      `Principal = ${shortened(principal.text)} is Denied operation = ${operation} from host = ${clientHost} ` +
      `on resource = ${resource}:LITERAL:${shortened(name)} for request = ${apiName}`
    if (!this.limiter.admit(this.ports.clock.mono(), denial)) return
    const suppressed = this.limiter.takeSuppressed()
    const remedy =
      operation === 'CLUSTER_ACTION'
        ? ' If the client is a broker or controller, add its principal to super.users. For a broker, an ACL for ClusterAction is enough.'
        : ''
    const others = suppressed === 0 ? '' : ` ${suppressed} more denials were not logged since the last such line.`
    const fields = { principal: shortened(principal.text), host: clientHost, operation, resource, name: shortened(name) }
    this.ports.log.write('info', 'authorization-denied', `${denial} ${reason(rule)}.${remedy}${others}`, fields)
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
