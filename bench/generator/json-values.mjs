// Record values for the compression cases: JSON events with repeated field names, a small vocabulary, and random ids and numbers.
import { createHash } from 'node:crypto'

const types = ['page_view', 'search', 'add_to_cart', 'checkout', 'sign_in']
const countries = ['US', 'DE', 'IN', 'BR', 'JP', 'GB', 'FR']
const devices = ['android', 'ios', 'desktop']

/** @param {string} seed */
function eventOf(seed) {
  const random = createHash('sha256').update(seed).digest()
  return {
    eventId: random.toString('hex', 0, 8),
    timestamp: 1_700_000_000_000 + random.readUInt16BE(8),
    type: types[random[10] % types.length],
    user: { id: random.readUIntBE(11, 3), country: countries[random[14] % countries.length], device: devices[random[15] % devices.length] },
    url: `https://shop.example.com/products/${random.readUInt16BE(16)}`,
    durationMs: random[18],
  }
}

/** Reproducible JSON lines, truncated to the given size. @param {number} bytes @param {number} seed */
export function jsonBytes(bytes, seed) {
  let text = ''
  while (text.length < bytes) text += `${JSON.stringify(eventOf(`${seed} ${text.length}`))}\n`
  return Buffer.from(text.slice(0, bytes))
}
