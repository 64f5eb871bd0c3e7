import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { TestAuthority } from '../../node/tls/test-authority.ts'
import { layOut, secureLayout } from './layout.ts'
import { writeSecureFiles } from './secure-files.ts'

const bootstrap = '127.0.0.1:9092'

function directory(t: TestContext): string {
  const path = mkdtempSync(join(tmpdir(), 'odradek-secure-'))
  t.after(() => rmSync(path, { recursive: true, force: true }))
  return path
}

test('an expired certificate is replaced, and the passwords are kept', async (t) => {
  const data = directory(t)
  const { secrets } = await writeSecureFiles(data, bootstrap, [])
  const expired = new TestAuthority().issue({ subject: 'CN=node', days: -1 })
  writeFileSync(join(data, 'security', 'secrets.json'), JSON.stringify({ ...secrets, ...expired }))
  const renewed = await writeSecureFiles(data, bootstrap, [])
  assert.match(renewed.renewal ?? '', /were valid until/)
  assert.ok(new X509Certificate(renewed.secrets.certificate).checkIssued(new X509Certificate(renewed.secrets.ca)))
  assert.equal(renewed.secrets.adminPassword, secrets.adminPassword)
  assert.deepEqual(await writeSecureFiles(data, bootstrap, []), { ...renewed, renewal: null })
})

test('the certificate is replaced to cover an advertised host, and --fresh replaces the passwords', async (t) => {
  const data = directory(t)
  const secure = async (set: readonly string[], fresh = false) => {
    const layout = layOut({ nodes: 1, port: 9092, data, memory: false, fresh, secure: true, set })
    return secureLayout(layout, set).finally(() => layout.release())
  }
  const first = await secure([])
  const second = await secure(['advertised.listeners=SASL_SSL://kafka.test:9092'])
  assert.match(second.renewal ?? '', /did not cover kafka\.test/)
  assert.equal(new X509Certificate(second.secrets.certificate).subjectAltName, 'DNS:localhost, IP Address:127.0.0.1, DNS:kafka.test')
  assert.notEqual((await secure([], true)).secrets.adminPassword, first.secrets.adminPassword)
  await assert.rejects(secure(['ssl.keystore.type=JKS']), { name: 'LayoutProblem', message: /--secure sets this property/ })
})

test('a corrupt secrets file is reported without its content', async (t) => {
  const data = directory(t)
  await writeSecureFiles(data, bootstrap, [])
  writeFileSync(join(data, 'security', 'secrets.json'), 'hunter2')
  await assert.rejects(writeSecureFiles(data, bootstrap, []), { name: 'LayoutProblem', message: /^(?!.*hunter2).*Delete it/ })
})
