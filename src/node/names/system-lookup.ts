import dns from 'node:dns'
import { isIP, isIPv4 } from 'node:net'

/** Asks the system's resolver (getaddrinfo). IPv4 addresses come first, as in Java. Rejects with the system's error. */
export async function systemLookup(host: string): Promise<readonly string[]> {
  const found = await dns.promises.lookup(host, { all: true })
  return [...new Set(found.map((it) => it.address))].sort((a, b) => Number(isIPv4(b)) - Number(isIPv4(a)))
}

export function isHostName(host: string): boolean {
  return host !== '' && isIP(host) === 0
}

/** The address that a listener on `host` binds. Java clients try only the IPv4 addresses of a name that has both kinds. */
export async function bindAddressOf(host: string): Promise<string> {
  return isHostName(host) ? ((await systemLookup(host))[0] ?? host) : host
}
