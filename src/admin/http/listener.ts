import type { IncomingMessage, Server, ServerOptions, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { SecureContext, SecureContextOptions } from 'node:tls'
import type { getRequestListener, Http2Bindings, HttpBindings } from '@hono/node-server'
import { assert } from '../../base/assert.ts'
import { lazyPackage } from '../../base/lazy-package.ts'
import type { ConnectionBudget, Log } from '../../base/ports.ts'
import { setServerContext, tcpSocketOf } from '../../base/tls-server-internals.ts'
import type { Millis } from '../../base/units.ts'
import type { HostPort } from '../../config/listeners.ts'
import { removePrefix } from './path-prefix.ts'

// An import evaluates every export. These include WebSocket, which loads Node's fetch and HTTP/2 implementations.
const { createServer } = process.getBuiltinModule('node:http')

/** It loads Node's fetch and HTTP/2 implementations, which take 30 ms and 7 MiB, so it waits for the first request. */
const adapter = lazyPackage<{ readonly getRequestListener: typeof getRequestListener }>('@hono/node-server')

export interface HttpLimits {
  /**
   * A further connection closes the one that has gone longest without a request, so idle clients cannot lock out a probe. Connections with a
   * response in progress, such as an event stream, are closed last.
   */
  readonly connectionsMax: number
  /** Pipelined requests that one connection may have waiting for a response. */
  readonly pendingRequestsMax: number
  /** A proxy with single sign-on may add a token and cookies of more than 10 KiB each. */
  readonly headerBytesMax: number
  /** The time to send a whole request. */
  readonly requestTimeoutMs: Millis
  /** Closes a connection on which nothing is read or written. It is above the usual scrape interval, so that scrapers keep theirs. */
  readonly idleTimeoutMs: Millis
}

export const httpLimits: HttpLimits = {
  connectionsMax: 64,
  pendingRequestsMax: 4,
  headerBytesMax: 64 * 1024,
  requestTimeoutMs: 10_000,
  idleTimeoutMs: 75_000,
}

export type Respond = (request: Request, bindings: HttpBindings | Http2Bindings) => Response | Promise<Response>

export interface HttpListenerDeps {
  readonly log: Log
  readonly connectionBudget: Pick<ConnectionBudget, 'add'>
  /** Without a final slash. */
  readonly pathPrefix?: string
  /** The current certificate, for HTTPS. It returns another object after a reload. */
  readonly certificate?: () => SecureContextOptions
  /** The context that verifies client certificates, or null while none are requested. The responder must refuse a missing or unverified one. */
  readonly clientTrust?: () => SecureContext | null
}

/** The HTTP socket of a node and its limits. It does not keep the process alive. */
export class HttpListener {
  private readonly deps: HttpListenerDeps
  private readonly limits: HttpLimits
  private readonly server: Server
  private readonly respond: Respond
  private handler: ReturnType<typeof getRequestListener> | null = null
  /** The number of pending requests of each connection, ordered by the time of its last request. */
  private readonly connections = new Map<Socket, { pending: number }>()

  constructor(deps: HttpListenerDeps, respond: Respond, limits = httpLimits) {
    this.deps = deps
    this.limits = limits
    this.respond = respond
    const options = {
      maxHeaderSize: limits.headerBytesMax,
      headersTimeout: limits.requestTimeoutMs,
      requestTimeout: limits.requestTimeoutMs,
      connectionsCheckingInterval: Math.ceil(limits.requestTimeoutMs / 4),
      keepAliveTimeout: limits.idleTimeoutMs,
    }
    this.server = deps.certificate === undefined ? createServer(options) : secureServer(options, deps.certificate, deps.clientTrust)
    this.server.on('request', (request, response) => {
      if (this.admit(request, response)) this.handle(request, response)
    })
    this.server.timeout = limits.idleTimeoutMs
    this.server.on('connection', (socket) => this.onConnection(socket))
    this.server.unref()
  }

  /** Resolves with the bound port. Rejects with the system's error, and may then be called again. */
  listen({ host, port }: HostPort): Promise<number> {
    const { server } = this
    return new Promise((resolve, reject) => {
      const onListening = (): void => {
        server.off('error', onError)
        server.on('error', (error) =>
          this.deps.log.write('error', 'accept-failed', `Failed to accept an HTTP connection: ${error.message}.`),
        )
        const address = server.address()
        assert(address !== null && typeof address === 'object', 'a TCP server has an address')
        resolve(address.port)
      }
      const onError = (error: Error): void => {
        server.off('listening', onListening)
        reject(error)
      }
      server.once('listening', onListening).once('error', onError)
      server.listen({ ...(host === '' ? {} : { host }), port, exclusive: true })
    })
  }

  /** Closes all connections without waiting for their responses. */
  close(): void {
    this.server.close()
    for (const socket of this.connections.keys()) socket.destroy()
  }

  private handle(request: IncomingMessage, response: ServerResponse): void {
    try {
      this.handler ??= adapter().getRequestListener(this.respond, { overrideGlobalObjects: false, hostname: 'localhost' })
    } catch (error) {
      this.deps.log.write(
        'error',
        'request-failed',
        `Failed to load the HTTP server's packages: ${String(error)}. The next request tries again.`,
      )
      response.writeHead(503, { Connection: 'close' }).end()
      return
    }
    removePrefix(request, this.deps.pathPrefix ?? '')
    void this.handler(request, response)
  }

  private onConnection(socket: Socket): void {
    const { connections, deps } = this
    if (connections.size >= this.limits.connectionsMax) this.closeOldest()
    connections.set(socket, { pending: 0 })
    // Counted but never refused: a probe must get through when Kafka clients have used up their share of descriptors.
    deps.connectionBudget.add('client', 1)
    socket.once('close', () => {
      connections.delete(socket)
      deps.connectionBudget.add('client', -1)
    })
  }

  private closeOldest(): void {
    let [oldest] = this.connections.keys()
    for (const [socket, { pending }] of this.connections) {
      if (pending > 0) continue
      oldest = socket
      break
    }
    if (oldest === undefined) return
    this.connections.delete(oldest)
    oldest.destroy()
  }

  /** Node handles every pipelined request at once and buffers the responses, so a client that reads nothing has to be closed. */
  private admit(request: IncomingMessage, response: ServerResponse): boolean {
    const socket = this.deps.certificate === undefined ? request.socket : tcpSocketOf(request.socket)
    const connection = this.connections.get(socket)
    this.connections.delete(socket)
    if (connection === undefined || connection.pending >= this.limits.pendingRequestsMax) {
      socket.destroy()
      return false
    }
    this.connections.set(socket, connection)
    connection.pending += 1
    response.once('close', () => (connection.pending -= 1))
    return true
  }
}

function secureServer(options: ServerOptions, certificate: () => SecureContextOptions, clientTrust?: () => SecureContext | null): Server {
  let current = certificate()
  const https = process.getBuiltinModule('node:https')
  const server = https.createServer({ ...options, ...current, rejectUnauthorized: false, handshakeTimeout: options.requestTimeout })
  return server.prependListener('connection', () => {
    if (certificate() !== current) server.setSecureContext((current = certificate()))
    const trust = clientTrust?.() ?? null
    Reflect.set(server, 'requestCert', trust !== null)
    if (trust !== null) setServerContext(server, trust)
  })
}
