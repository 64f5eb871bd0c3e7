// @tier integration, full
// Renders the Helm chart, and runs its pods as processes. api-server.test.mjs installs it.
import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import kafkajs from 'kafkajs'
import { isMap, parseDocument } from 'yaml'
import { chartDirectory, helmProgram } from '../../../scripts/lib/helm.mjs'
import { root, without } from '../../rig/peers.mjs'
import { produceAndConsume } from '../../rig/plain-server.mjs'
import { until } from '../../rig/processes.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { contentOf, parentChart, render, securedValues } from './charts.mjs'
import { documentsOf, execute } from './containers.mjs'
import { Pods, statusOf } from './pods.mjs'
import { generateSecrets } from './secrets-job.mjs'

const ofKind = (objects, kind) => objects.filter((it) => it.kind === kind)
const variableOf = (values, name) =>
  ofKind(render(values), 'StatefulSet')[0].spec.template.spec.containers[0].env.find((it) => it.name === name).value
const monitoring = { serviceMonitor: { enabled: true }, rules: { enabled: true } }

/** Kubernetes defines the fields of these values. */
const kubernetesObjects = new Set(['resources', 'podSecurityContext'])

function unexplainedValues(text, map = parseDocument(text).contents, path = '', parentComments = '') {
  return map.items.flatMap(({ key, value }) => {
    const [comment] = /(?:^ *#.*\n)* *(?![^])/m.exec(text.slice(0, key.range[0]))
    if (isMap(value) && value.items.length > 0 && !kubernetesObjects.has(key.value))
      return unexplainedValues(text, value, `${path}${key.value}.`, parentComments + comment)
    return comment.includes('#') || parentComments.split(/\W/).includes(key.value) ? [] : [path + key.value]
  })
}

async function succeeds(running) {
  const { status, stdout, stderr } = await running
  assert.equal(status, 0, stdout + stderr)
  return stdout
}

describe('the Helm chart', { skip: without('helm') || (process.platform !== 'linux' && 'needs Linux') }, () => {
  test('passes helm lint, and its generated files are current', async () => {
    const input = JSON.stringify({ ...securedValues, monitoring })
    await succeeds(execute([helmProgram, 'lint', '--strict', chartDirectory, '--values=-'], { input }))
    await succeeds(execute([process.execPath, join(root, 'scripts/manifests.mjs'), '--check']))
  })

  test('every value has a comment, or the comment of a parent names it', () => {
    assert.deepEqual(unexplainedValues(readFileSync(join(chartDirectory, 'values.yaml'), 'utf8')), [])
    assert.deepEqual(unexplainedValues('# Has b.\na:\n  b: 1\n  # Own\n  c: 1\n  d: 1\ne: {}\n'), ['a.d', 'e'])
  })

  test('refuses misspelled and contradictory values', () => {
    for (const [values, message] of [
      [{ tls: { enable: true } }, /'enable' not allowed/],
      [{ replicas: 1 }, /set controllers=1/],
      [{ auth: { enabled: true } }, /require tls.enabled/],
      [{ users: [{ name: 'a' }] }, /require auth.enabled/],
      [{ config: { listeners: 'A://:1' } }, /config cannot set listeners/],
      [{ external: securedValues.external }, /would accept every client/],
      [{ ...securedValues, replicas: 4 }, /each of the 4 pods/],
      [{ ...securedValues, users: [{ name: 'a.b' }, { name: 'A_b' }] }, /would share the Secret/],
    ])
      assert.throws(() => render(values), message)
  })

  test('refuses values that make no choice about logins, also with TLS', () => {
    for (const values of [{}, { tls: { enabled: true } }, { auth: { enabled: null } }, { topics: [{ name: 'orders' }] }])
      assert.throws(() => render(values, { base: {} }), /Choose whether clients must log in.*auth.enabled=false/)
  })

  test('aliases get their own names and cluster ids, and the global values', () => {
    const global = { imageRegistry: 'registry.example.com', imagePullSecrets: ['pull'], storageClass: 'fast' }
    const values = { global, jobs: { controllers: 1 }, unused: { enabled: false } }
    const sets = ofKind(render(values, { release: 'shop', chart: parentChart(['events', 'jobs', 'unused']) }), 'StatefulSet')
    assert.deepEqual(
      sets.map(({ spec }) => [spec.selector.matchLabels['app.kubernetes.io/name'], spec.replicas]),
      [
        ['shop-events', 3],
        ['shop-jobs', 1],
      ],
    )
    const ids = sets.map(({ spec }) => spec.template.spec.containers[0].env.find((it) => it.name === 'CLUSTER_ID').value)
    assert.notEqual(ids[0], ids[1])
    for (const { spec } of sets) {
      assert.match(spec.template.spec.containers[0].image, /^registry\.example\.com\/odradek:\d/)
      assert.deepEqual(spec.template.spec.imagePullSecrets, [{ name: 'pull' }])
      assert.equal(spec.volumeClaimTemplates[0].spec.storageClassName, 'fast')
    }
  })

  test('only another number of controllers changes the cluster id, so that retained volumes refuse the new quorum', () => {
    const [one, scaled, three] = [{ controllers: 1 }, { controllers: 1, replicas: 3 }, { controllers: 3 }].map((values) =>
      variableOf(values, 'CLUSTER_ID'),
    )
    assert.equal(scaled, one)
    assert.notEqual(three, one)
  })

  test('Kubernetes expands nothing in a broker setting', () => {
    assert.equal(variableOf({ config: { 'broker.rack': 'a$$b $(DOMAIN) "c"\nd' } }, 'KAFKA_BROKER_RACK'), 'a$$$$b $$(DOMAIN) "c"\nd')
  })

  test('the certificate names the pods, the Service and the external hosts, and monitoring refers to what exists', async () => {
    const objects = render({ ...securedValues, monitoring })
    await generateSecrets(objects)
    const [{ port, tlsConfig }] = ofKind(objects, 'ServiceMonitor')[0].spec.endpoints
    const secret = ofKind(objects, 'Secret').find((it) => it.metadata.name === tlsConfig.ca.secret.name)
    const certificate = new X509Certificate(contentOf(secret, 'tls-combined.pem'))
    assert.ok(certificate.checkIssued(new X509Certificate(contentOf(secret, tlsConfig.ca.secret.key))))
    for (const host of [
      'odradek-7.odradek-headless.streaming.svc',
      'odradek',
      'odradek.streaming.svc',
      'k1.example.com',
      tlsConfig.serverName,
    ])
      assert.ok(certificate.checkHost(host), host)
    assert.ok(certificate.checkIP('192.0.2.9'))
    assert.equal(ofKind(objects, 'Service').filter(({ spec }) => spec.ports.some((it) => it.name === port)).length, 1)
    assert.deepEqual(ofKind(objects, 'PrometheusRule')[0].spec, documentsOf('prometheus/alerts.yml')[0])
  })

  const clusters = [
    { controllers: 1, replicas: 1 },
    { controllers: 3, replicas: 4 },
  ]
  for (const { controllers, replicas } of runsAllVariants ? clusters : []) {
    test(`${replicas} of its pods serve users and topics over TLS, on the external listener and in the registry`, async (t) => {
      const hosts = Array.from({ length: replicas }, (_, ordinal) => `k${ordinal}.example.com`)
      const external = { enabled: true, addresses: hosts.map((host) => `${host}:443`) }
      const pods = new Pods(t, render({ ...securedValues, controllers, replicas, external }))
      const nodes = await pods.createNodes(hosts)
      await Promise.all(nodes.map((it) => it.start()))
      const { name, container } = nodes.at(-1)
      await succeeds(pods.run(pods.find('Job')))

      const ca = contentOf(pods.find('ConfigMap', 'odradek-ca'), 'ca.crt')
      const loginOf = (secret) => ['username', 'password'].map((key) => contentOf(pods.find('Secret', secret), key))
      const [username, password] = loginOf('odradek-user-billing-1')
      const externalPort = await pods.port(name, 'external')
      const client = new kafkajs.Kafka({
        brokers: [`127.0.0.1:${externalPort}`],
        ssl: { ca },
        sasl: { mechanism: 'scram-sha-512', username, password },
        logLevel: kafkajs.logLevel.NOTHING,
        retry: { retries: 20, maxRetryTime: 1000 },
      })
      const registry = `https://127.0.0.1:${await pods.port(name, 'registry')}/subjects`
      await until(
        'the registry responds',
        async () => (await statusOf(registry, { ca, auth: loginOf('odradek-user-admin').join(':') })) === 200,
      )
      assert.equal(await statusOf(registry, { ca }), 401)
      const admin = client.admin()
      t.after(() => admin.disconnect())
      await until('the ACLs have reached the brokers', async () => {
        await admin.connect()
        return (await admin.listTopics()).includes('orders')
      })
      assert.deepEqual(await admin.listTopics(), ['orders'])
      assert.ok((await admin.describeCluster()).brokers.some((it) => it.port === externalPort))
      assert.deepEqual(await produceAndConsume(client, 'orders', 'one'), ['one'])
      assert.doesNotMatch(container.output, /properties-without-effect/)

      const upgraded = render({
        ...securedValues,
        controllers,
        replicas,
        external,
        topics: [{ name: 'orders', config: { 'retention.ms': 1e9 } }],
      })
      await succeeds(pods.runSetupOf(upgraded))
      const shows = async (command, text) => (await succeeds(container.exec(['odradek', ...command, '-o', 'json']))).includes(text)
      await until('the topic has its new setting', () => shows(['topic', 'describe', 'orders'], '1000000000'))
      assert.ok(await shows(['acl', 'list'], "it's $(HOME) $$"))
    })
  }
})
