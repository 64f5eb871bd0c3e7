// The SASL mechanism with which the console acts for a stored login. Like Kafka's delegation tokens, it is SCRAM with the login as the user.
import { withOwnBytes } from '../../base/own-bytes.ts'
import type { Ports } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { loginRecordOf } from '../../metadata/console-logins.ts'
import type { LoginFailure, ServerExchange, ServerStep, Undecided } from '../../network/security/sasl/mechanism.ts'
import type { ScramCredential } from '../../network/security/sasl/scram-keys.ts'
import { parseClientFirst } from '../../network/security/sasl/scram-messages.ts'
import { ScramServerExchange } from '../../network/security/sasl/scram-server.ts'
import type { ListenerMechanism } from '../../network/server/sasl-listener.ts'
import type { ClusterLogins } from './cluster-logins.ts'
import type { LoginView, PresentedLogin } from './login-checker.ts'
import { scramParametersOf } from './login-secrets.ts'
import { loginScram } from './login-validity.ts'

const sessionMsMin: Millis = 5_000
/** The timeout of the console's requests. A client whose first connection is closed during the login suspects a wrong protocol, and gives up. */
const catchUpMsMax: Millis = 10_000

interface Deps {
  readonly ports: Pick<Ports, 'entropy'>
  readonly view: LoginView
  readonly clusterId: string
  readonly logins: Pick<ClusterLogins, 'checker' | 'use'>
}

/** A connection in use logs in again a few times per idle time. That counts as use, so it outlasts a loss of the quorum on every broker. */
export function loginMechanism(listener: string, deps: Deps): ListenerMechanism {
  const sessionMsMax = Math.max(sessionMsMin, deps.view.config.console.sessionIdleMs / 4)
  return { name: 'ODRADEK-LOGIN', sessionMsMax, start: () => new LoginExchange(listener, deps) }
}

class LoginExchange implements ServerExchange<Promise<ServerStep | Undecided>> {
  private readonly listener: string
  private readonly deps: Deps
  private readonly scram: ScramServerExchange
  /** Null before the first message. It gains the ClientKey with a correct proof. */
  private login: PresentedLogin | null = null

  constructor(listener: string, deps: Deps) {
    const { entropy } = deps.ports
    this.listener = listener
    this.deps = deps
    this.scram = new ScramServerExchange({
      mechanism: loginScram,
      credentialOf: () => this.verifier(),
      serverNonce: entropy.uuid() + entropy.uuid(),
      decoyKey: deps.clusterId,
      onProven: (clientKey) => void (this.login &&= { ...this.login, clientKey: withOwnBytes(clientKey) }),
    })
  }

  async step(token: Buffer): Promise<ServerStep | Undecided> {
    const { logins } = this.deps
    if (this.login === null) {
      const [, id, offset] = /^([0-9a-f]{32})-(\d{1,15})$/.exec(parseClientFirst(token.toString())?.user ?? '') ?? []
      if (id === undefined) return failure('the first message names no console login')
      this.login = { id, offset: Number(offset), clientKey: null }
      await logins.checker.catchUp(this.login, catchUpMsMax)
    }
    if (logins.checker.check(this.login).kind === 'behind') return { kind: 'undecided' }
    const step = this.scram.step(token)
    if (step.kind === 'failure') return failure('the console login has ended, belongs to another listener, or has another secret')
    if (step.kind !== 'success') return step
    const { login } = this
    const check = logins.use(login)
    if (check.kind !== 'valid') return failure(`the console login is not valid (${check.kind === 'invalid' ? check.cause : check.kind})`)
    return {
      ...step,
      principal: check.login.principal,
      watch: (onChange) => logins.checker.watch(login, (it) => onChange(it.kind === 'valid' ? it.login.principal : null)),
    }
  }

  private verifier(): ScramCredential | undefined {
    const id = this.login?.id ?? ''
    const record = loginRecordOf(this.deps.view.image, id)
    if (record?.listener !== this.listener) return undefined
    const [storedKey, serverKey] = [Buffer.from(record.storedKey, 'base64'), Buffer.from(record.serverKey, 'base64')]
    return { ...scramParametersOf(id), storedKey, serverKey }
  }
}

/** It names no user, which keeps the login's id out of the log. */
function failure(cause: string): LoginFailure {
  return { kind: 'failure', user: null, cause, clientMessage: 'Authentication failed: the console login has ended. Log in again.' }
}
