import type { Socket } from 'node:net'
import { assert } from '../../../base/assert.ts'
import type { BrokerNode } from '../../../broker/broker-node.ts'
import { hasAuthorizer } from '../../../config/authorizer-configs.ts'
import { usesSasl } from '../../../config/sasl-mechanisms.ts'
import { type Principal, userPrincipal } from '../../../network/security/principal.ts'
import { listenerTlsOf } from '../../../network/server/listener-tls.ts'
import { ApplicationLogins } from '../access/application-logins.ts'
import { credentialsInHeader } from '../access/credentials.ts'
import { KafkaLogin, type KafkaLoginDeps, starting } from '../access/kafka-login.ts'
import { CredentialChecker } from '../access/credential-checker.ts'
import { HostCheck } from '../access/host-check.ts'
import { addressOf } from '../access/request-checks.ts'
import { ApiError } from '../api/errors.ts'
import { registryKafkaListenerOf } from './kafka-listener.ts'
import type { RegistryEndpoint, RegistryExchange } from './responder.ts'
import { actorOf } from '../../../network/server/audit/audit-trail.ts'

export interface RegistryEndpointDeps extends KafkaLoginDeps {
  /** Null until the broker serves. */
  readonly broker: () => BrokerNode | null
  /** The verified subject of the client's certificate; null if it sent none. */
  readonly peerOf: (socket: Socket) => { readonly subject: string | null } | { readonly problem: string }
}

/** The registry of one broker. A client gets the principal that the Kafka listener would give it, with the ACLs of its own address. */
export function registryEndpoint(deps: RegistryEndpointDeps): RegistryEndpoint {
  const authenticate = authenticator(deps)
  const isRestricted = hasAuthorizer(deps.config)
  return async (exchange) => {
    const broker = deps.broker()
    const registry = broker?.schemaRegistry ?? null
    if (broker === null || registry === null) throw starting()
    const clientHost = addressOf(exchange.socket)
    const requester = { principal: await authenticate(exchange, clientHost), clientHost }
    const { method } = exchange.request
    return registry.handle({
      method: method === 'HEAD' ? 'GET' : method,
      path: exchange.path,
      body: await exchange.body(),
      clientVersion: exchange.request.headers.get('confluent-client-version'),
      actor: actorOf({ ...requester, clientId: '' }),
      may: (operation, resource, name) =>
        !isRestricted || broker.security.authorizer?.allows(requester, operation, resource, name) === true,
    })
  }
}

function authenticator(deps: RegistryEndpointDeps): (exchange: RegistryExchange, address: string) => Promise<Principal> {
  const listener = registryKafkaListenerOf(deps.config)
  assert(listener !== undefined, 'a broker has a listener')
  const tls = listenerTlsOf(deps.config, listener)
  const logins = new ApplicationLogins(
    new KafkaLogin({ ...deps, verifiesCertificates: true }, listener),
    new CredentialChecker(deps.ports, 'schema registry'),
  )
  const hosts = new HostCheck(deps.ports, deps.config)
  return async ({ request, socket }, address) => {
    // ssl.client.auth can change without a restart.
    const clientAuth = tls === undefined ? 'none' : (deps.ports.tlsStores?.currentOf(tls.settings) ?? tls.settings).clientAuth
    const peer = clientAuth === 'none' ? { subject: null } : deps.peerOf(socket)
    if ('problem' in peer) throw unauthenticated(peer.problem)
    if (peer.subject === null && clientAuth === 'required') throw unauthenticated('the client sent no certificate')
    if (usesSasl(listener.protocol)) {
      const credentials = credentialsInHeader(request)
      if (credentials === null) throw unauthenticated('send Kafka credentials in an Authorization header (Basic or Bearer)')
      return logins.principalOf(credentials, address)
    }
    const refusal = peer.subject === null ? hosts.refusalOf(request) : null
    if (refusal !== null) throw new ApiError(403, 'ACCESS_DENIED', refusal)
    const user = peer.subject === null ? 'ANONYMOUS' : (tls?.userOf?.(peer.subject) ?? null)
    if (user === null) throw unauthenticated(`no rule of ssl.principal.mapping.rules matches ${JSON.stringify(peer.subject)}`)
    return userPrincipal(user)
  }
}

function unauthenticated(cause: string): ApiError {
  return new ApiError(401, 'AUTHENTICATION_FAILED', `Authentication failed: ${cause}.`)
}
