import { BoundedCache } from '../../../base/bounded-cache.ts'
import type { InvalidCause, LoginKey, StoredLogin } from '../../../broker/logins/login-store.ts'
import type { Connect, KafkaLogin, KafkaLoginDeps } from './kafka-login.ts'
import type { Login, Lookup } from './login.ts'

const connectorsMax = 1_000

export const endReasons: Readonly<Record<InvalidCause, string>> = {
  unknown: 'The login has ended.',
  expired: 'The login has expired.',
  'credential-changed': "The login has ended, because the user's password or the listener's settings have changed.",
  'metadata-lost': "The login has ended, because the cluster's metadata was restored.",
  'older-broker': 'The login is not accepted while a broker runs Kafka.',
}

/** The logins that the cluster keeps. This broker has no password or token for them, and connects with the cookie's secret. */
export class StoredLogins {
  private readonly deps: KafkaLoginDeps
  private readonly kafka: KafkaLogin
  /** A connector reuses its derived keys and its TLS session. */
  private readonly connectors = new BoundedCache<string, Connect>(connectorsMax)

  constructor(deps: KafkaLoginDeps, kafka: KafkaLogin) {
    this.deps = deps
    this.kafka = kafka
  }

  /** Counts as use. */
  async find(key: LoginKey): Promise<Lookup> {
    const check = await this.deps.broker()?.logins.check(key)
    if (check === undefined || check.kind === 'behind')
      return { kind: 'behind', reason: `Broker ${this.deps.config.nodeId} cannot check the login, because its metadata is not up to date.` }
    return check.kind === 'valid'
      ? { kind: 'valid', login: this.loginOf(key, check.login) }
      : { kind: 'none', reason: endReasons[check.cause] }
  }

  /** `record` must be valid for `key`. */
  loginOf(key: LoginKey, record: StoredLogin): Login {
    const { store } = this.kafka
    const { listener, mechanism, principal, groupsProblem, source } = record
    const name = `${key.id}-${key.offset}`
    const connect = this.connectors.get(name) ?? this.kafka.withStoredLogin(key, record)
    this.connectors.set(name, connect)
    const use = (): Promise<Login | null> => this.find(key).then((it) => (it.kind === 'valid' ? it.login : null))
    return {
      subject: { listener, mechanism, principal, groupsProblem, source },
      storage: 'stored',
      times: record,
      connect,
      use,
      watch: (onEnd) => store.watch(key, onEnd),
      async credential() {
        // In this order, a password that has changed since the login is never returned.
        const credential = store.credentialOf(listener, mechanism, principal.name)
        return (await use()) === null ? null : credential
      },
    }
  }
}
