// @tier integration, full
// @seconds 20
// The chart's certificates and passwords where Helm cannot read the cluster, as under Argo CD.
import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { connect, rootCertificates } from 'node:tls'
import { pathToFileURL } from 'node:url'
import kafkajs from 'kafkajs'
import { dist } from '../../rig/build.mjs'
import { without } from '../../rig/peers.mjs'
import { produceAndConsume } from '../../rig/plain-server.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { contentOf, render, securedValues } from './charts.mjs'
import { Pods } from './pods.mjs'
import { generateSecrets } from './secrets-job.mjs'

const { TestAuthority } = await import(pathToFileURL(join(dist, 'node', 'tls', 'test-authority.js')).href)
const dataOf = (texts) => Object.fromEntries(Object.entries(texts).map(([key, text]) => [key, btoa(text)]))

/** The objects of a namespace, through several syncs. */
class Release {
  objects = []

  constructor(values = {}) {
    this.values = { auth: { enabled: true }, config: securedValues.config, users: [{ name: 'admin', superUser: true }], ...values }
  }

  /** A refused sync leaves the pod template as it was. */
  async sync(tls = {}) {
    const rendered = render({ ...this.values, tls: { ...securedValues.tls, ...tls } })
    const kept = this.objects.filter((it) => !this.rendered?.includes(it))
    this.rendered = rendered.filter((it) => it.kind !== 'Pod')
    this.objects.splice(0, Infinity, ...kept, ...this.rendered)
    const lines = await generateSecrets(this.objects)
    this.template = this.find('StatefulSet', 'odradek').spec.template
    return lines
  }

  find(kind, name) {
    return this.objects.find((it) => it.kind === kind && it.metadata.name === name)
  }

  remove(kind, name) {
    this.objects.splice(0, Infinity, ...this.objects.filter((it) => it !== this.find(kind, name)))
  }

  setSecret(name, texts) {
    this.remove('Secret', name)
    this.objects.push({ kind: 'Secret', metadata: { name }, data: dataOf(texts) })
  }

  /** Gives pods the current template, and returns its spec. */
  updatePods(names = ['odradek-0', 'odradek-1', 'odradek-2']) {
    const { spec } = this.template
    for (const name of names) {
      this.remove('Pod', name)
      this.objects.push({ kind: 'Pod', metadata: { name }, spec, status: { phase: 'Running' } })
    }
    return spec
  }
}

async function runningRelease(values) {
  const release = new Release(values)
  await release.sync()
  release.updatePods()
  return release
}

async function succeeds(running) {
  const { status, stdout, stderr } = await running
  assert.equal(status, 0, stdout + stderr)
  return stdout
}

describe("the chart's Secrets", { skip: without('helm') || (process.platform !== 'linux' && 'needs Linux') }, () => {
  test('two renders are identical and hold no Secret', () => {
    const objects = render(securedValues)
    assert.deepEqual(render(securedValues), objects)
    assert.ok(objects.every((it) => it.kind !== 'Secret'))
  })

  test('a second sync writes nothing, and a new name changes only the certificate', async () => {
    const release = await runningRelease()
    assert.deepEqual(await release.sync(), [])
    assert.deepEqual(await release.sync({ extraNames: ['new.example.com'] }), ['Updated the Secret odradek-tls.'])
    const certificate = new X509Certificate(contentOf(release.find('Secret', 'odradek-tls'), 'tls-combined.pem'))
    assert.ok(certificate.checkHost('new.example.com'))
    assert.ok(certificate.verify(new X509Certificate(release.find('ConfigMap', 'odradek-ca').data['ca.crt']).publicKey))
  })

  test('a replaced or missing CA is refused beside running pods', async () => {
    const release = await runningRelease()
    await release.sync({ alsoTrust: [2] })
    release.find('Secret', 'odradek-ca').data = release.find('Secret', 'odradek-ca-2').data
    await assert.rejects(release.sync(), /holds another CA/)
    for (const name of ['odradek-ca', 'odradek-tls']) {
      release.remove('Secret', name)
      await assert.rejects(release.sync(), /would not trust a new CA/)
      assert.equal(release.find('Secret', 'odradek-ca'), undefined)
    }
  })

  test('each step of a change of CA is refused until every pod has taken the previous one', async () => {
    const release = await runningRelease()
    await assert.rejects(release.sync({ existingSecret: 'own' }), /odradek-0 does not trust/)
    await release.sync({ alsoTrust: [2] })
    release.updatePods(['odradek-0', 'odradek-2'])
    await assert.rejects(release.sync({ generation: 2, alsoTrust: [1] }), /odradek-1 does not trust/)
    release.updatePods()
    await release.sync({ generation: 2, alsoTrust: [1] })
    await assert.rejects(release.sync({ generation: 2 }), /odradek-0 still uses/)
    release.updatePods()
    await release.sync({ generation: 2 })
    assert.equal(release.find('ConfigMap', 'odradek-ca').data['ca.crt'], contentOf(release.find('Secret', 'odradek-ca-2'), 'tls.crt'))
  })

  test('the nodes trust no public CA, and no Secret without a CA', async () => {
    const release = await runningRelease()
    await assert.rejects(release.sync({ alsoTrust: ['other'] }), /other is missing/)
    for (const [texts, message] of [
      [{}, /no certificate in ca.crt/],
      [{ 'ca.crt': '-----BEGIN CERTIFICATE-----' }, /corrupt/],
      [{ 'ca.crt': rootCertificates[0] }, /public CA/],
    ]) {
      release.setSecret('other', texts)
      await assert.rejects(generateSecrets(release.objects), message)
    }
  })

  test("a public issuer's Secret serves external clients and is reloaded, and its CA is not trusted", async (t) => {
    const external = { enabled: true, addresses: ['k0.example.com:443'], tlsSecret: 'public', allowAnonymous: true }
    const release = await runningRelease({ controllers: 1, auth: { enabled: false }, users: [], external })
    const root = new TestAuthority('CN=Public root')
    const issue = (issuer) => {
      const request = { subject: 'CN=k0.example.com', hosts: ['k0.example.com'], usage: 'server' }
      const { key, certificate } = new TestAuthority(`CN=${issuer}`, root).issue(request)
      release.setSecret('public', { 'tls.key': key, 'tls.crt': certificate })
    }
    issue('R1')
    const pods = new Pods(t, release.objects)
    const [{ name, container, start }] = await pods.createNodes(['k0.example.com'])
    await start()
    const port = await pods.port(name, 'external')
    const ssl = { ca: root.certificate, servername: 'k0.example.com' }
    const client = new kafkajs.Kafka({ brokers: [`127.0.0.1:${port}`], ssl, logLevel: kafkajs.logLevel.NOTHING, retry: { retries: 20 } })
    assert.deepEqual(await produceAndConsume(client, 'orders', 'one'), ['one'])

    issue('R2')
    pods.mount(container, release.updatePods())
    await container.waitFor('the renewed certificate is in use', async () => {
      const socket = connect({ host: '127.0.0.1', port, ...ssl })
      await once(socket, 'secureConnect')
      const { issuer } = socket.getPeerCertificate()
      socket.destroy()
      return issuer.CN === 'R2'
    })
    const [{ stores }] = JSON.parse(await succeeds(container.exec(['odradek', 'tls', 'status', '-o', 'json'])))
    assert.deepEqual(stores.find((it) => it.certificates[0].issuer === 'CN=R2').owners, ['listener EXTERNAL'])
    const own = new X509Certificate(release.find('ConfigMap', 'odradek-ca').data['ca.crt']).fingerprint256
    for (const { trusted } of stores) assert.equal(trusted.map((it) => it.fingerprint).join(), own)
  })

  const changes = {
    'a new generated CA': [{ alsoTrust: [2] }, { generation: 2, alsoTrust: [1] }, { generation: 2 }],
    "a Secret like cert-manager's": [{ alsoTrust: ['own'] }, { existingSecret: 'own', alsoTrust: [1] }, { existingSecret: 'own' }],
  }
  for (const [target, steps] of runsAllVariants ? Object.entries(changes) : []) {
    test(`three pods accept writes through a second sync and a move to ${target}`, { timeout: 900_000 }, async (t) => {
      const release = await runningRelease({ topics: [{ name: 'orders' }] })
      const authority = new TestAuthority()
      const { key, certificate } = authority.issue({ subject: 'CN=odradek', hosts: ['127.0.0.1'] })
      release.setSecret('own', { 'ca.crt': authority.certificate, 'tls-combined.pem': key + certificate })
      const pods = new Pods(t, release.objects)
      const nodes = await pods.createNodes()
      await Promise.all(nodes.map((it) => it.start()))
      await succeeds(pods.run(pods.find('Job')))
      const client = () =>
        new kafkajs.Kafka({
          brokers: nodes.map((it) => `127.0.0.1:${it.port}`),
          ssl: { ca: release.find('ConfigMap', 'odradek-ca').data['ca.crt'] },
          sasl: {
            mechanism: 'scram-sha-512',
            username: 'admin',
            password: contentOf(release.find('Secret', 'odradek-user-admin'), 'password'),
          },
          logLevel: kafkajs.logLevel.NOTHING,
          connectionTimeout: 30_000,
          retry: { retries: 20, maxRetryTime: 1000 },
        })
      const written = []
      // The write needs both remaining pods, of which one may be old and the other new.
      const replace = async ({ name, container, start }) => {
        await container.stop()
        const producer = client().producer()
        await producer.connect()
        written.push(`record ${written.length}`)
        try {
          await producer.send({ topic: 'orders', acks: -1, messages: [{ value: written.at(-1) }] })
        } finally {
          await producer.disconnect()
        }
        pods.mount(container, release.updatePods([name]))
        await start()
      }

      assert.deepEqual(await release.sync(), [])
      await replace(nodes[2])
      for (const tls of steps) {
        await release.sync(tls)
        for (const node of nodes) await replace(node)
        await succeeds(nodes[0].container.exec(['odradek', 'health', '--wait', '2m']))
      }
      assert.deepEqual(await produceAndConsume(client(), 'orders', 'last'), [...written, 'last'])
    })
  }
})
