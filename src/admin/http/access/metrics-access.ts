import { restrictsClients } from '../../../config/console-configs.ts'
import { HostCheck } from './host-check.ts'
import type { KafkaLoginDeps } from './kafka-login.ts'
import type { MetricsLogin } from './metrics-login.ts'
import type { ClientSocket } from './request-checks.ts'

export type MetricsAdmission =
  | { readonly kind: 'admitted'; readonly withholdsNames: boolean }
  | { readonly kind: 'refused'; readonly status: 401 | 403 | 429; readonly reason: string }

/**
 * Decides what a scrape gets (decision 0046). A login is accepted under any host name. Without one, the host name must be the node's, and a
 * secured node withholds the series that name topics and groups.
 */
export class MetricsAccess {
  readonly hosts: HostCheck
  private readonly deps: KafkaLoginDeps
  private readonly isSecured: boolean
  private login: Promise<MetricsLogin> | null = null

  constructor(deps: KafkaLoginDeps) {
    const { config, ports } = deps
    this.deps = deps
    this.hosts = new HostCheck(ports, config)
    this.isSecured = restrictsClients(config) || config.metricsPasswordDigests.length > 0
  }

  async admit(request: Request, socket: ClientSocket): Promise<MetricsAdmission> {
    // A node without logins ignores the header, which a proxy may add for its own purposes.
    if (this.isSecured && request.headers.has('authorization')) {
      this.login ??= import('./metrics-login.ts').then(({ MetricsLogin }) => new MetricsLogin(this.deps))
      const admission = await (await this.login).check(request, socket)
      if (admission !== null) return admission
    }
    const reason = this.hosts.refusalOf(request)
    return reason === null ? { kind: 'admitted', withholdsNames: this.isSecured } : { kind: 'refused', status: 403, reason }
  }
}
