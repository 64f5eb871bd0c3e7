const ipv4Bytes = 4
const ipv6Bytes = 16
const ipv6Groups = 8

/** Converts an IP address to the 4 or 16 bytes of Java's InetAddress. As in Java, an IPv4-mapped IPv6 address becomes an IPv4 address. */
export function addressBytes(address: string): Buffer {
  const plain = address.toLowerCase().replace(/^::ffff:(?=\d+\.)/, '')
  if (plain.includes(':')) return ipv6(plain.replace(/%.*$/, ''))
  const parts = plain.split('.').map(Number)
  const valid = parts.length === ipv4Bytes && parts.every((part) => Number.isInteger(part) && part >= 0 && part <= 255)
  return valid ? Buffer.from(parts) : Buffer.alloc(ipv4Bytes)
}

function ipv6(address: string): Buffer {
  const [head = '', tail] = address.split('::')
  const before = groups(head)
  const after = tail === undefined ? [] : groups(tail)
  const gap = Math.max(0, ipv6Groups - before.length - after.length)
  const all = tail === undefined ? before : [...before, ...Array.from({ length: gap }, () => 0), ...after]
  const out = Buffer.alloc(ipv6Bytes)
  all.slice(0, ipv6Groups).forEach((group, i) => out.writeUInt16BE(group & 0xffff, i * 2))
  return out
}

function groups(text: string): readonly number[] {
  if (text === '') return []
  return text.split(':').flatMap((part) => {
    if (!part.includes('.')) return [Number.parseInt(part, 16) || 0]
    const [a = 0, b = 0, c = 0, d = 0] = part.split('.').map(Number)
    return [(a << 8) | b, (c << 8) | d]
  })
}

/** Formats 4 or 16 bytes as Java's InetAddress.getHostAddress does, which never abbreviates. Null for any other length. */
export function addressText(bytes: Buffer): string | null {
  if (bytes.length === ipv4Bytes) return bytes.join('.')
  if (bytes.length !== ipv6Bytes) return null
  const all = Array.from({ length: ipv6Groups }, (_, i) => bytes.readUInt16BE(i * 2).toString(16)).join(':')
  return all.startsWith('0:0:0:0:0:ffff:') ? bytes.subarray(ipv6Bytes - ipv4Bytes).join('.') : all
}

/** The form in which Kafka compares an address with the host of an ACL: `10.1.2.3` or `0:0:0:0:0:0:0:1`. */
export function canonicalAddress(address: string): string {
  return addressText(addressBytes(address)) ?? address
}

/** Whether the text is an IPv4 address in four decimal parts, or an IPv6 address without brackets. */
export function isIpAddress(text: string): boolean {
  if (text.includes(':')) return /^[\da-f:.]+$/i.test(text) && URL.canParse(`http://[${text}]`)
  return /^(\d{1,3}\.){3}\d{1,3}$/.test(text) && text.split('.').every((part) => Number(part) <= 255)
}
