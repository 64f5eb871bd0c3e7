import assert from 'node:assert/strict'
import { BlockList } from 'node:net'
import { test } from 'node:test'
import { addressBytes, addressText } from '../../../protocol/inet-address.ts'
import { hostProblem, hostsOverlap } from './acl-host.ts'

test("a range contains the same addresses as in Node's BlockList, at every prefix length", () => {
  for (const [base, family] of [
    ['192.0.2.77', 'ipv4'],
    ['2001:DB8::a5:1', 'ipv6'],
  ] as const) {
    const bits = addressBytes(base).length * 8
    for (let length = 0; length <= bits; length += 1) {
      const range = `${base}/${length}`
      assert.equal(hostProblem(range), null)
      const reference = new BlockList()
      reference.addSubnet(base, length, family)
      for (const bit of [Math.max(length - 1, 0), Math.min(length, bits - 1)]) {
        const bytes = addressBytes(base)
        bytes.writeUInt8(bytes.readUInt8(bit >> 3) ^ (0x80 >> (bit % 8)), bit >> 3)
        const address = addressText(bytes) ?? ''
        assert.equal(hostsOverlap(range, address), reference.check(address, family), `${address} in ${range}`)
      }
    }
  }
})

test('a range includes both ends, and only addresses of its family', () => {
  for (const address of ['192.0.2.0', '192.0.2.255', '::ffff:192.0.2.1']) assert.ok(hostsOverlap('192.0.2.0/24', address), address)
  assert.ok(!hostsOverlap('::/0', '192.0.2.1'))
  for (const address of ['0:0:0:0:0:0:0:1', 'unknown']) assert.ok(!hostsOverlap('0.0.0.0/0', address), address)
})

test('an IPv4-mapped range cannot be created, but a stored one is enforced', () => {
  for (const range of ['::ffff:192.0.2.0/120', '::ffff:c000:200/120']) {
    assert.match(hostProblem(range) ?? '', /as an IPv4 range/)
    assert.ok(hostsOverlap(range, '192.0.2.9'))
    assert.ok(!hostsOverlap(range, '192.0.3.9'))
  }
})

test('a malformed range cannot be created, and matches nothing', () => {
  const badLengths = ['0.0.0.0/', '0.0.0.0/33', '0.0.0.0/-1', '0.0.0.0/8/8', '0.0.0.0/8 ', '::/129', '::ffff:0.0.0.0/8']
  for (const host of [...badLengths, '/0', '*/0', '0.0.0/0', '0.0.0.256/0', 'host.example/0', '1::2::3/0', '[::]/0', '::%lo/0']) {
    assert.match(hostProblem(host) ?? '', /Invalid CIDR/, host)
    assert.ok(!hostsOverlap(host, '0.0.0.0') && !hostsOverlap(host, '0:0:0:0:0:0:0:0'), host)
  }
})
