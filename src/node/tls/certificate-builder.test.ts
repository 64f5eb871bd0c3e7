import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { test } from 'node:test'
import { TestAuthority } from './test-authority.ts'

test('a certificate is valid for an address in any notation', () => {
  const authority = new TestAuthority()
  for (const host of ['10.0.0.1', '::1', '2001:db8::7', '::ffff:10.0.0.1', '64:ff9b::10.0.0.1', 'fe80::1%eth0']) {
    const { certificate } = authority.issue({ subject: 'CN=node', hosts: [host] })
    const address = host.replace('%eth0', '')
    assert.equal(new X509Certificate(certificate).checkIP(address), address)
  }
})
