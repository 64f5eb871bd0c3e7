// The host of an ACL is `*`, one address, or a range in CIDR notation (KIP-1276).
import { addressBytes, canonicalAddress, isIpAddress } from '../../../protocol/inet-address.ts'

/** Both ends are included. */
interface AddressRange {
  /** 32 or 128. As in Kafka, an IPv6 range contains no IPv4 address. */
  readonly bits: number
  readonly first: bigint
  readonly last: bigint
}

const ipv4Bits = 32
const ipv6Bits = 128

/** A full cache is emptied. */
const cachedHostsMax = 50_000
const parsedHosts = new Map<string, AddressRange | null>()

/** True for a malformed range too. */
export function isHostRange(host: string): boolean {
  return host.includes('/')
}

/** Returns null, or the reason why a new ACL cannot have this host. */
export function hostProblem(host: string): string | null {
  if (host === '') return 'Invalid empty host'
  if (!isHostRange(host)) return null
  const range = parseRange(host)
  if (range === null) return 'Invalid CIDR notation in the host: write a range as in 192.0.2.0/24 or 2001:db8::/32'
  // Kafka would match no client against such a range.
  if (range.bits === ipv4Bits && host.includes(':')) return 'Invalid CIDR notation in the host: write an IPv4-mapped range as an IPv4 range'
  return null
}

/** Whether two hosts, each an address or a range, have an address in common. As in Kafka, two addresses are compared as text. */
export function hostsOverlap(a: string, b: string): boolean {
  if (!isHostRange(a) && !isHostRange(b)) return a === b
  const left = cachedRange(a)
  const right = cachedRange(b)
  return left !== null && right !== null && left.bits === right.bits && left.first <= right.last && right.first <= left.last
}

function cachedRange(host: string): AddressRange | null {
  let range = parsedHosts.get(host)
  if (range === undefined) {
    if (parsedHosts.size >= cachedHostsMax) parsedHosts.clear()
    range = parseRange(host)
    parsedHosts.set(host, range)
  }
  return range
}

/** An address is a range of one. Bits after the prefix are ignored, and an IPv4-mapped range becomes an IPv4 range. Null if malformed. */
function parseRange(host: string): AddressRange | null {
  const [, address = '', prefixLength] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(host) ?? []
  if (!isIpAddress(address)) return null
  const bytes = addressBytes(canonicalAddress(address))
  const bits = bytes.length * 8
  const hostBits = prefixLength === undefined ? 0 : (address.includes(':') ? ipv6Bits : ipv4Bits) - Number(prefixLength)
  if (hostBits < 0 || hostBits > bits) return null
  const value = BigInt(`0x${bytes.toString('hex')}`)
  const hostMask = (1n << BigInt(hostBits)) - 1n
  return { bits, first: value & ~hostMask, last: value | hostMask }
}
