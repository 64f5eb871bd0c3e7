/** Serving under a path prefix of a reverse proxy. */
import type { IncomingMessage } from 'node:http'

export const prefixHeader = 'x-forwarded-prefix'

/** Does the work of a proxy that cannot remove its prefix. Paths without the prefix stay valid, for probes and scrapers. */
export function removePrefix(request: Pick<IncomingMessage, 'url' | 'headers'>, prefix: string): void {
  const { url = '' } = request
  const rest = url.slice(prefix.length)
  if (prefix === '' || !url.startsWith(prefix) || /^[^/?]/.test(rest)) return
  request.url = rest.startsWith('/') ? rest : `/${rest}`
  request.headers[prefixHeader] ??= prefix
}

/**
 * The URL of the root as a page must refer to it, with a final slash. A relative URL works under any prefix, except for the prefix itself
 * without a final slash, so the proxy's header is preferred. The header counts only if it is a path that needs no escaping in HTML.
 */
export function rootUrlOf({ url = '', headers }: Pick<IncomingMessage, 'url' | 'headers'>): string {
  const [, prefix] = /^((?:\/[\w.~%:@+-]+)+)\/?$/.exec(String(headers[prefixHeader] ?? '')) ?? []
  if (prefix !== undefined) return `${prefix}/`
  return '../'.repeat(url.replace(/\?.*/, '').split('/').slice(2).length) || './'
}
