/** `host:port`, with an IPv6 address in brackets. */
export function addressOf({ host, port }: { readonly host: string; readonly port: number }): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`
}

/** The shortest notation, which is hexadecimal throughout. `address` must be a valid IPv6 address without a zone. */
export function canonicalIpv6(address: string): string {
  return new URL(`http://[${address}]`).hostname.slice(1, -1)
}

export const defaultPort = 9092

/** Parses `host:port,…`, or returns null. As in Kafka, an address may start with a listener name, such as `PLAINTEXT://`. */
export function parseAddresses(text: string): { readonly host: string; readonly port: number }[] | null {
  const endpoints = text.split(',').map((address) => {
    const [, bracketed, plain, port = defaultPort] = /^(?:[\w-]+:\/\/)?(?:\[([\w:.%]+)\]|([\w.-]+))(?::(\d+))?$/.exec(address.trim()) ?? []
    return { host: bracketed ?? plain ?? '', port: Number(port) }
  })
  return endpoints.every(({ host, port }) => host !== '' && port >= 1 && port <= 65_535) ? endpoints : null
}
