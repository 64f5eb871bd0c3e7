/** The checks that need only a request's headers and socket. They keep other web sites from using a browser that can reach the console. */
import { canonicalAddress } from '../../../protocol/inet-address.ts'
import { ApiError } from '../api/errors.ts'

/** The parts of `net.Socket` and `tls.TLSSocket` that identify a client. */
export interface ClientSocket {
  readonly remoteAddress?: string | undefined
  readonly encrypted?: boolean
}

const proxyHeaders = ['forwarded', 'via', 'x-forwarded-for', 'x-forwarded-host', 'x-forwarded-proto', 'x-real-ip']

/** In Java's notation, as in ACLs. */
export function addressOf({ remoteAddress }: ClientSocket): string {
  return remoteAddress === undefined ? 'unknown' : canonicalAddress(remoteAddress)
}

function isLoopbackAddress(address: string): boolean {
  return address.startsWith('127.') || address === '0:0:0:0:0:0:0:1'
}

/** A proxy on this machine connects from a loopback address for anybody. Its headers can only deny access, so forging them gains nothing. */
export function isLocal({ headers }: Request, socket: ClientSocket): boolean {
  return isLoopbackAddress(addressOf(socket)) && !proxyHeaders.some((it) => headers.has(it))
}

/** Whether a page sent the request. Browsers send Sec-Fetch-Site only to HTTPS and loopback addresses. */
export function isFromPage({ headers }: Request): boolean {
  return headers.has('sec-fetch-site') || headers.has('referer')
}

/** Other sites may link to a page, but not call the API. Another port of the same host is another origin. */
export function checkOrigin({ headers, url }: Request, socket: ClientSocket): void {
  const host = headers.get('host')?.toLowerCase() ?? ''
  const origin = headers.get('origin')?.toLowerCase()
  // A proxy may terminate TLS, so a page from https is also accepted on a plain socket.
  const isOwn = origin === undefined || origin === `https://${host}` || (origin === `http://${host}` && socket.encrypted !== true)
  const site = headers.get('sec-fetch-site') ?? 'none'
  // The router decodes paths, so an escape in the first segment could hide its name.
  const isForeignCall = site !== 'none' && site !== 'same-origin' && /^\/(?:api\/|[^/]*%)/.test(new URL(url).pathname)
  if (isOwn && !isForeignCall) return
  throw new ApiError(403, 'ACCESS_DENIED', 'Requests from other origins are refused. A proxy must pass the Host header on unchanged.')
}

/** A form cannot send this type, and a foreign script needs a CORS preflight, which is never granted. */
export function checkContentType({ method, headers }: Request): void {
  if (method === 'GET' || method === 'HEAD' || /^application\/json\s*(?:;|$)/i.test(headers.get('content-type') ?? '')) return
  throw new ApiError(415, 'UNSUPPORTED_MEDIA_TYPE', 'Send the header Content-Type: application/json, even without a body.')
}

/** The headers of every page, asset and API response. The page may also connect to `siblingOrigins`. */
export function securityHeaders(siblingOrigins: readonly string[]): Record<string, string> {
  const policy = [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self' data:",
    ["connect-src 'self'", ...siblingOrigins].join(' '),
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ]
  return {
    'Content-Security-Policy': policy.join('; '),
    'Cross-Origin-Resource-Policy': 'same-origin',
    'Referrer-Policy': 'same-origin',
    'X-Content-Type-Options': 'nosniff',
    'X-Frame-Options': 'DENY',
  }
}
