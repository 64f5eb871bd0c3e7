import assert from 'node:assert/strict'
import { setPassword } from '../../admin/users.ts'
import type { NodeId } from '../../base/units.ts'
import { interBrokerSecurity } from '../../config/node-security.ts'
import type { SaslClientSettings } from '../../config/sasl-settings.ts'
import { loginIdsOf } from '../../metadata/console-logins.ts'
import { AdminClient } from '../../network/client/admin-client.ts'
import { userPrincipal } from '../../network/security/principal.ts'
import { ClusterWorld, type ClusterWorldOptions, type LogLine } from '../../sim/cluster-world.ts'
import { type LoginKey, loginSasl, type LoginSubject, type NewLogin } from './login-store.ts'

export const idleMs = 60_000
export const maxMs = 600_000
export const quorums = ['kraft', 'zookeeper'] as const

export const plainUsers = (bobsPassword: string) =>
  `org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="node-secret" user_node="node-secret" user_bob="${bobsPassword}";`
const scram = 'org.apache.kafka.common.security.scram.ScramLoginModule required;'

const secured = {
  'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN',
  'listener.name.plaintext.sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
  'sasl.mechanism.inter.broker.protocol': 'PLAIN',
  'sasl.mechanism.controller.protocol': 'PLAIN',
  'listener.name.plaintext.plain.sasl.jaas.config': plainUsers('bob-secret'),
  'listener.name.plaintext.scram-sha-256.sasl.jaas.config': scram,
  'listener.name.internal.plain.sasl.jaas.config': plainUsers('bob-secret'),
  'listener.name.controller.plain.sasl.jaas.config': plainUsers('bob-secret'),
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:node',
  'metadata.log.dir': '/metadata',
  'odradek.console.session.idle.ms': String(idleMs),
  'odradek.console.session.max.ms': String(maxMs),
}

export const alice: LoginSubject = {
  listener: 'PLAINTEXT',
  mechanism: 'SCRAM-SHA-256',
  principal: userPrincipal('alice'),
  groupsProblem: null,
  source: 'password',
}
export const bob: LoginSubject = { ...alice, mechanism: 'PLAIN', principal: userPrincipal('bob') }

/** Three brokers with SASL and ACLs, the SCRAM user alice and the PLAIN user bob. */
export class LoginCluster {
  readonly lines: LogLine[] = []
  readonly world: ClusterWorld

  constructor(options: ClusterWorldOptions, seed: number) {
    const nodes = 3 + (options.hasSeparateRoles === true ? (options.controllers ?? 0) : 0)
    this.world = new ClusterWorld(nodes, seed, secured, { hasInternalListener: true, ...options, onLine: (it) => void this.lines.push(it) })
  }

  static async start(options: ClusterWorldOptions, seed = 1): Promise<LoginCluster> {
    const cluster = new LoginCluster(options, seed)
    await cluster.world.startAll()
    await cluster.setPassword('alice-secret')
    return cluster
  }

  broker(id: NodeId) {
    return (this.world.node(id).incarnation ?? assert.fail(`node ${id} is down`)).broker
  }

  get running(): NodeId[] {
    return this.world.brokerIds.filter((id) => this.world.node(id).incarnation !== null)
  }

  get storedIds(): string[] {
    return loginIdsOf(this.world.image())
  }

  /** Without `sasl`, it is the super user's. */
  client(at: readonly NodeId[], sasl?: SaslClientSettings, endpointOf = (id: NodeId) => this.world.endpoint(id)): AdminClient {
    const security = { ...interBrokerSecurity(this.world.node(this.running[0] ?? 1).config), ...(sasl && { sasl }) }
    return new AdminClient(this.world.clientPorts(), { bootstrap: at.map(endpointOf), timeoutMs: 10_000, security })
  }

  connect(id: NodeId, key: LoginKey, subject = alice): AdminClient {
    return this.client([id], loginSasl(key, subject))
  }

  async asSuperUser<T>(act: (client: AdminClient) => Promise<T>): Promise<T> {
    const client = this.client(this.running)
    return this.world.run(act(client)).finally(() => client.close())
  }

  async setPassword(password: string): Promise<void> {
    await this.asSuperUser((client) => setPassword(client, { user: 'alice', mechanism: 'SCRAM-SHA-256', iterations: 4096 }, password))
    await this.settle()
  }

  put(id: NodeId, overrides: Partial<NewLogin> = {}) {
    const { logins } = this.broker(id)
    const request = { ...alice, purpose: 'browser', lifetimeMs: maxMs, address: '192.0.2.7', ...overrides } as const
    const credential = logins.credentialOf(request.listener, request.mechanism, request.principal.name) ?? assert.fail('unknown user')
    return this.world.run(logins.put({ credential, ...request }), 2_010)
  }

  async logIn(id: NodeId, overrides: Partial<NewLogin> = {}): Promise<LoginKey> {
    const result = await this.put(id, overrides)
    return 'key' in result ? result.key : assert.fail(`not stored: ${result.notStored}\n${this.world.describe()}`)
  }

  logOut(id: NodeId, key: LoginKey) {
    return this.world.run(this.broker(id).logins.end(key, '192.0.2.7'), 2_010)
  }

  /** `valid`, `behind`, or the cause. It counts as use. */
  async state(id: NodeId, key: LoginKey): Promise<string> {
    const check = await this.world.run(this.broker(id).logins.check(key), 2_010)
    return check.kind === 'invalid' ? check.cause : check.kind
  }

  async assertEverywhere(key: LoginKey, expected: string): Promise<void> {
    for (const id of this.running) assert.equal(await this.state(id, key), expected, `broker ${id}`)
  }

  /** Lets a committed change reach every broker. */
  settle(): Promise<void> {
    return this.world.clock.advance(300)
  }

  async restartAll(whileStopped = (): void => {}): Promise<void> {
    for (const id of this.world.nodes.keys()) this.world.kill(id)
    whileStopped()
    await this.world.startAll(30_000)
  }

  /** Returns a function that restores the quorum. With KRaft, the controller must be node 1 alone. */
  stopQuorum(): () => void {
    const { world } = this
    const { ensemble } = world
    if (ensemble === null) world.kill(1)
    else ensemble.places.forEach((_, at) => ensemble.kill(at))
    return () => {
      if (ensemble === null) world.start(1)
      else ensemble.launchAll()
    }
  }
}

/** With KRaft, node 1 is the only controller, and runs no broker. */
export function withSeparateQuorum(quorum: (typeof quorums)[number]): ClusterWorldOptions {
  return quorum === 'kraft' ? { quorum, controllers: 1, hasSeparateRoles: true } : { quorum }
}
