import { printable, truncated } from '../../../base/log-text.ts'
import type { Ports } from '../../../base/ports.ts'
import type { NodeId } from '../../../base/units.ts'
import type { AuditEntry } from '../../../protocol/messages/describe-audit-trail.ts'
import type { RequestContext } from '../handlers.ts'
import { RefusalLimiter } from './refusal-limiter.ts'

export const success = 'OK'
export const loginOperations = { login: 'ConsoleLogin', logout: 'ConsoleLogout' }
const nameCharsMax = 300
const textCharsMax = 2_000
/** A longer list of details continues in another line. */
const detailsCharsPerLine = 1_000
const keptEntriesMax = 200

export type Actor = Pick<AuditEntry, 'principal' | 'address' | 'clientId'> &
  Pick<RequestContext, 'browserAddress'> & { readonly displayName?: string | undefined }

export function actorOf(sender: Pick<RequestContext, 'principal' | 'clientHost' | 'browserAddress' | 'clientId'>): Actor {
  const { principal, clientHost, browserAddress, clientId } = sender
  return { principal: principal.text, displayName: principal.displayName, address: clientHost, browserAddress, clientId }
}

/** The caller quotes the text from clients in `object` and `details`, and leaves out secrets. */
export interface Change {
  readonly object: string
  readonly details: readonly string[]
  readonly result: string
}

/** Logs who changed what on one broker or controller, and keeps the latest entries for the console. It has no timer. */
export class AuditTrail {
  private readonly ports: Pick<Ports, 'clock' | 'log'>
  private readonly nodeId: NodeId
  private readonly denials: RefusalLimiter
  private readonly failures: RefusalLimiter
  /** Kept apart, so that refusals and logins cannot displace the changes that took effect. */
  private readonly kept: Record<'applied' | 'refused' | 'logins', AuditEntry[]> = { applied: [], refused: [], logins: [] }

  constructor(ports: Pick<Ports, 'clock' | 'log'>, nodeId: NodeId) {
    this.ports = ports
    this.nodeId = nodeId
    this.denials = new RefusalLimiter(ports, 'denied changes')
    this.failures = new RefusalLimiter(ports, 'failed changes')
  }

  entries(): AuditEntry[] {
    return Object.values(this.kept)
      .flat()
      .sort((a, b) => a.at - b.at)
  }

  /** A successful change is always logged, with all its details. */
  record(actor: Actor, operation: string, { object, details, result }: Change): void {
    this.denials.reportOmitted()
    this.failures.reportOmitted()
    const limiter = result.endsWith('AUTHORIZATION_FAILED') ? this.denials : this.failures
    if (result !== success && !limiter.admit()) return
    const lines = linesOf(details)
    for (const line of result === success ? lines : [lines.length > 1 ? `${lines[0]}, …` : (lines[0] ?? '')])
      this.write({
        at: Math.floor(this.ports.clock.wall()),
        nodeId: this.nodeId,
        principal: bounded(actor.principal, nameCharsMax),
        displayName: actor.displayName === undefined ? null : bounded(actor.displayName, nameCharsMax),
        address: bounded(actor.address, nameCharsMax),
        browserAddress: actor.browserAddress ?? null,
        clientId: bounded(actor.clientId, nameCharsMax),
        operation,
        object: bounded(object, textCharsMax),
        details: bounded(line, textCharsMax),
        result,
      })
  }

  private write(entry: AuditEntry): void {
    const { principal, displayName, address, browserAddress, clientId, operation, object, details, result } = entry
    // Any client can name a browser, so the socket's address always comes first.
    const from = browserAddress === null ? address : `${address} for browser ${browserAddress}`
    const name = displayName === null ? '' : ` and name ${JSON.stringify(displayName)}`
    const actor = `${JSON.stringify(principal)} from ${from} with client id ${JSON.stringify(clientId)}${name}`
    const message = `${operation} by ${actor}: ${result}: ${object}${details === '' ? '' : `: ${details}`}`
    const optional = { ...(displayName !== null && { displayName }), ...(browserAddress !== null && { browserAddress }) }
    this.ports.log.write('info', 'audit', message, { principal, address, ...optional, clientId, operation, object, details, result })
    const isLogin = Object.values(loginOperations).includes(operation)
    const kept = isLogin ? this.kept.logins : result === success ? this.kept.applied : this.kept.refused
    if (kept.push(entry) > keptEntriesMax) kept.shift()
  }
}

/** An escape is longer than its character, so the limit applies again after escaping. */
function bounded(text: string, charsMax: number): string {
  return truncated(printable(truncated(text, charsMax)), charsMax)
}

function linesOf(details: readonly string[]): string[] {
  const lines: string[] = []
  let line = ''
  for (const detail of details.map(printable)) {
    if (line !== '' && line.length + detail.length > detailsCharsPerLine) {
      lines.push(line)
      line = ''
    }
    line += line === '' ? detail : `, ${detail}`
  }
  return [...lines, line]
}
