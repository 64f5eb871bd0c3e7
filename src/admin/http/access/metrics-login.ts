import { hash } from 'node:crypto'
import { hasAuthorizer } from '../../../config/authorizer-configs.ts'
import { consoleListenerOf } from '../../../config/console-configs.ts'
import { usesSasl } from '../../../config/sasl-mechanisms.ts'
import { CLUSTER_NAME } from '../../../network/security/acls/acl.ts'
import { ApiError } from '../api/errors.ts'
import { ApplicationLogins } from './application-logins.ts'
import { CredentialChecker } from './credential-checker.ts'
import { credentialsInHeader } from './credentials.ts'
import { KafkaLogin, type KafkaLoginDeps } from './kafka-login.ts'
import type { MetricsAdmission } from './metrics-access.ts'
import { addressOf, type ClientSocket } from './request-checks.ts'
import type { Credentials } from './session-view.ts'

/**
 * Checks the Authorization header of a scrape. The node checks the metrics password by itself, so that login works during an outage, and
 * without a SASL listener. Other credentials are a Kafka user's.
 */
export class MetricsLogin {
  private readonly deps: KafkaLoginDeps
  /** Null without a SASL listener. */
  private readonly kafkaLogins: ApplicationLogins | null

  constructor(deps: KafkaLoginDeps) {
    this.deps = deps
    const listener = consoleListenerOf(deps.config)
    this.kafkaLogins =
      'value' in listener && usesSasl(listener.value.protocol)
        ? new ApplicationLogins(new KafkaLogin(deps, listener.value), new CredentialChecker(deps.ports, 'metrics endpoint'))
        : null
  }

  /** Null if this node cannot check a Kafka user now. The scrape then counts as anonymous, so that an outage still has metrics. */
  async check(request: Request, socket: ClientSocket): Promise<MetricsAdmission | null> {
    try {
      const credentials = credentialsInHeader(request)
      if (credentials === null) return null
      if (this.isMetricsPassword(credentials)) return { kind: 'admitted', withholdsNames: false }
      return await this.checkKafkaUser(credentials, addressOf(socket))
    } catch (error) {
      if (!(error instanceof ApiError)) throw error
      if (error.status === 503) return null
      return { kind: 'refused', status: error.status === 429 ? 429 : 401, reason: error.message }
    }
  }

  /** The time that a comparison of digests takes reveals nothing about the password. */
  private isMetricsPassword(credentials: Credentials): boolean {
    return 'password' in credentials && this.deps.config.metricsPasswordDigests.includes(hash('sha256', credentials.password))
  }

  private async checkKafkaUser(credentials: Credentials, clientHost: string): Promise<MetricsAdmission | null> {
    const { config } = this.deps
    // One job scrapes brokers and controllers with the same credentials, and a controller's metrics name no topics or groups.
    if (!config.processRoles.includes('broker')) return null
    if (this.kafkaLogins === null)
      return {
        kind: 'refused',
        status: 401,
        reason: 'The login failed. Send a password whose digest is in odradek.metrics.password.sha256.',
      }
    const broker = this.deps.broker()
    if (broker === null) return null
    const principal = await this.kafkaLogins.principalOf(credentials, clientHost)
    // This right already reveals all names, through DescribeLogDirs and ListGroups.
    const mayDescribe =
      !hasAuthorizer(config) || broker.security.authorizer?.allows({ principal, clientHost }, 'DESCRIBE', 'Cluster', CLUSTER_NAME) === true
    return { kind: 'admitted', withholdsNames: !mayDescribe }
  }
}
