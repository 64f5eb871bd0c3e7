import { once } from 'node:events'
import { type AgentOptions, Agent as HttpAgent, STATUS_CODES } from 'node:http'
import { Agent as HttpsAgent } from 'node:https'
import type { OnReadOpts, Socket } from 'node:net'
import type * as ProxyAgents from 'https-proxy-agent'
import { lazyPackage } from '../../base/lazy-package.ts'
import { messageOf } from '../../base/log-text.ts'
import { NetworkError } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { trustOptions } from '../tls/trust-options.ts'
import { type Exchange, exchange, type Reply } from './http-exchange.ts'
import type { HttpProxy } from './proxy.ts'

const proxyAgents = lazyPackage<typeof ProxyAgents>('https-proxy-agent', (error) => new NetworkError('EUNKNOWN', messageOf(error)))

const receiveBytes = 256 * 1024

export interface PoolSettings {
  readonly agentOptions: AgentOptions
  readonly tunnelTimeoutMs: Millis
  /** Closes the tunnels that are not yet established. */
  readonly signal: AbortSignal
}

/** The connections to one origin. A proxy tunnels HTTPS with CONNECT, and forwards HTTP, because many allow CONNECT only to port 443. */
export class ConnectionPool {
  private readonly proxy: HttpProxy | null
  private readonly agent: HttpAgent

  constructor(target: URL, proxy: HttpProxy | null, settings: PoolSettings) {
    const Agent = (proxy ?? target).origin.startsWith('https:') ? HttpsAgent : HttpAgent
    this.proxy = proxy
    this.agent =
      proxy !== null && target.protocol === 'https:' ? tunnelAgent(proxy, settings) : new Agent(withSharedBuffer(settings.agentOptions))
  }

  /** Like `exchange`. A NetworkError names the proxy. */
  async exchange(request: Exchange): Promise<Reply> {
    const { proxy, agent } = this
    const pooled = { ...request, options: { ...request.options, agent } }
    if (proxy === null) return exchange(pooled)
    try {
      const reply = await exchange(request.url.protocol === 'https:' ? pooled : forwarded(pooled, proxy))
      if (reply.status === 407) throw new NetworkError('EPROXY', 'the request was refused with HTTP 407 Proxy Authentication Required')
      return reply
    } catch (error) {
      throw error instanceof NetworkError ? new NetworkError(error.code, `${error.message} (through the proxy ${proxy.origin})`) : error
    }
  }

  close(): void {
    this.agent.destroy()
  }
}

/**
 * Reads all connections into one buffer, which is safe because the HTTP parser runs synchronously and copies the bytes that it keeps.
 * The tunnel agent cannot use this: it reads the proxy's response from the socket's stream.
 */
function withSharedBuffer(options: AgentOptions): AgentOptions & { readonly onread: OnReadOpts } {
  const buffer = Buffer.allocUnsafeSlow(receiveBytes)
  function callback(this: Socket, count: number): boolean {
    this.emit('data', buffer.subarray(0, count))
    return true
  }
  return { ...options, onread: { buffer, callback } }
}

export function tunnelAgent(proxy: HttpProxy, { agentOptions, tunnelTimeoutMs, signal }: PoolSettings): HttpAgent {
  const agent = new (proxyAgents().HttpsProxyAgent)(proxy.origin, { ...agentOptions, headers: proxy.headers })
  Object.assign(agent.connectOpts, { timeout: tunnelTimeoutMs, noDelay: true, ...trustOptions(), rejectUnauthorized: true })
  let status = 0
  agent.on('proxyConnect', ({ statusCode }: { statusCode: number }) => (status = statusCode))
  const connect = agent.connect.bind(agent)
  // The package presents a refusal as the server's response, on an unwritable socket. For a queued request, Node would reconnect for ever.
  agent.connect = async (request, options) => {
    // Node opens the replacements of all closed connections for the first queued request, and each adds a listener.
    request.setMaxListeners(Infinity)
    signal.throwIfAborted()
    // A socket never removes its listener from a signal, so the pool's signal would retain every closed tunnel.
    const connecting = new AbortController()
    const abort = (): void => connecting.abort()
    signal.addEventListener('abort', abort)
    Object.assign(agent.connectOpts, { signal: connecting.signal })
    try {
      const socket = await connect(request, options)
      if (socket.writable) return await afterHandshake(socket, connecting.signal)
      socket.destroy()
      throw new NetworkError('EPROXY', `CONNECT was refused with HTTP ${status} ${STATUS_CODES[status] ?? ''}`)
    } finally {
      signal.removeEventListener('abort', abort)
    }
  }
  return agent
}

/** Node fails a request whose new socket has unread bytes, and a nearby server's handshake can arrive that early. */
async function afterHandshake(socket: Socket, signal: AbortSignal): Promise<Socket> {
  const onTimeout = (): void => void socket.destroy(new NetworkError('ETIMEDOUT', 'the TLS handshake timed out'))
  await once(socket.once('timeout', onTimeout), 'secureConnect', { signal })
  return socket.off('timeout', onTimeout)
}

function forwarded(request: Exchange, proxy: HttpProxy): Exchange {
  const { url, options } = request
  const proxyUrl = new URL(proxy.origin)
  const path = url.origin + (options.path ?? url.pathname + url.search)
  const headers = { ...options.headers, host: url.host, ...proxy.headers }
  // Node would check the proxy's certificate against the Host header. An address is not a valid server name.
  const servername = /^[\d.]+$|:/.test(proxyUrl.hostname) ? '' : proxyUrl.hostname
  return { ...request, url: proxyUrl, options: { ...options, path, headers, servername } }
}
