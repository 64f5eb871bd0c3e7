// @needs own-process
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { extname, join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { promisify } from 'node:util'
import { inClusterApi } from '../../cli/kubernetes/api.ts'
import { TestAuthority } from './test-authority.ts'

const root = new TestAuthority('CN=company')
const [intermediate, sibling] = [new TestAuthority('CN=own', root), new TestAuthority('CN=sibling', root)]

async function serve(t: TestContext) {
  const { key, certificate } = intermediate.issue({ subject: 'CN=server', hosts: ['127.0.0.1'] })
  const server = createServer({ key, cert: certificate }, (_, response) => response.end('"served"'))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const directory = mkdtempSync(join(tmpdir(), 'odradek-trust-'))
  t.after(() => {
    server.close()
    rmSync(directory, { recursive: true })
  })
  return { port: (server.address() as AddressInfo).port, directory }
}

test("the Kubernetes client accepts an intermediate CA as its anchor, and no other CA of that one's root", async (t) => {
  const { port, directory } = await serve(t)
  const get = ({ certificate }: TestAuthority) => {
    for (const [name, text] of Object.entries({ token: 't', namespace: 'n', 'ca.crt': certificate }))
      writeFileSync(join(directory, name), text)
    const env = { KUBERNETES_SERVICE_HOST: '127.0.0.1', KUBERNETES_SERVICE_PORT: String(port), ODRADEK_SERVICE_ACCOUNT_DIR: directory }
    return inClusterApi(env).get('/')
  }
  assert.equal(await get(intermediate), 'served')
  await assert.rejects(get(sibling), /issuer certificate/)
})

const fetchScript = (port: number): string => `
  const { fetchUrl } = await import(${JSON.stringify(new URL(`../system/http-client${extname(import.meta.url)}`, import.meta.url))})
  const request = { url: 'https://127.0.0.1:${port}', timeoutMs: 60000, responseBytesMax: 100 }
  console.log(await fetchUrl(request).then((it) => it.body, (error) => error.message))`

test('the client for registries and identity providers accepts an intermediate CA in NODE_EXTRA_CA_CERTS', async (t) => {
  const { port, directory } = await serve(t)
  // Node reads the variable only when it starts.
  const script = fetchScript(port)
  const get = async ({ certificate }: TestAuthority) => {
    const env = { ...process.env, NODE_EXTRA_CA_CERTS: join(directory, 'ca.pem') }
    writeFileSync(env.NODE_EXTRA_CA_CERTS, certificate)
    return (await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', script], { env })).stdout
  }
  assert.match(await get(intermediate), /served/)
  assert.match(await get(sibling), /issuer certificate/)
})

test("an intermediate CA among Node's default certificates is no anchor", async (t) => {
  const { port } = await serve(t)
  const get = async ({ certificate }: TestAuthority) => {
    const script = `
      process.getBuiltinModule('tls').setDefaultCACertificates([${JSON.stringify(certificate)}])
      ${fetchScript(port)}`
    const env = { ...process.env, NODE_EXTRA_CA_CERTS: '' }
    return (await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', script], { env })).stdout
  }
  assert.match(await get(root), /served/)
  assert.match(await get(intermediate), /issuer certificate/)
})
