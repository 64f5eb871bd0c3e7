import assert from 'node:assert/strict'
import { test } from 'node:test'
import { tlsTrustProblem } from '../../scripts/lib/tls-trust.mjs'

test('a file that can open a TLS connection must use trustOptions, and pass its anchors to it', () => {
  for (const code of [
    "import { request } from 'node:https'",
    "import { connect as connectTls, type TLSSocket } from 'node:tls'",
    "import {\n  createSecureContext,\n} from 'node:tls'",
    "import tls from 'node:tls'",
    "import * as tls from 'node:tls'",
    "const { connect } = await import('node:http2')",
    "process.getBuiltinModule('node:https')",
    'new HttpsProxyAgent(proxy)',
  ]) {
    assert.match(tlsTrustProblem('src/cli/a.ts', code) ?? '', /without trustOptions/, code)
    assert.match(tlsTrustProblem('src/cli/a.ts', `${code}\nopen({ ...trustOptions(), ca })`) ?? '', /its own trust anchors/, code)
    assert.equal(tlsTrustProblem('src/cli/a.ts', `${code}\nopen({ host, ...trustOptions(ca) })`), null, code)
    assert.equal(tlsTrustProblem('src/cli/a.test.ts', code), null, code)
  }
  assert.match(tlsTrustProblem('src/cli/a.ts', 'const options = { allowPartialTrustChain: false }') ?? '', /its own trust anchors/)
})

test('types, servers and plain sockets need no trust', () => {
  for (const code of [
    "import type { RequestOptions } from 'node:https'",
    "import { connect } from 'node:net'\nimport { createServer, rootCertificates } from 'node:tls'",
  ]) {
    assert.equal(tlsTrustProblem('src/cli/a.ts', code), null, code)
  }
})
