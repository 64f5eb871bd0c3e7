// @tier integration, full
// Runs the chart's setup Job against its pods, as processes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { without } from '../../rig/peers.mjs'
import { releases, withoutHistory } from '../../rig/released.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { contentOf, releasedChart, render, securedValues } from './charts.mjs'
import { execute } from './containers.mjs'
import { Pods } from './pods.mjs'

const skip = without('helm', 'kcat') || (process.platform !== 'linux' && 'needs Linux')

const jobOf = (objects) => objects.find((it) => it.metadata.name.startsWith('odradek-setup-'))

void test('a pinned image gets the same Job', { skip: without('helm') }, () => {
  const commandOf = (tag) => jobOf(render({ image: { tag }, topics: [{ name: 'a' }] })).spec.template.spec.containers[0].command
  for (const tag of ['0.8.0', 'stable']) assert.deepEqual(commandOf(tag), commandOf(''))
})

void test('the Job does not repeat a refused loss, and the guard gets the accepted names', { skip: without('helm') }, () => {
  const objects = render({ topics: [{ name: 'orders' }], setupJob: { allowLoss: ['orders', 'cluster.config'] } })
  assert.deepEqual(jobOf(objects).spec.podFailurePolicy.rules[0].onExitCodes.values, [64])
  const [guard] = objects.find((it) => it.kind === 'Deployment').spec.template.spec.containers
  assert.equal(guard.env.find((it) => it.name === 'ALLOW_LOSS').value, 'orders,cluster.config')
})

void test('resourcesFile reaches the Job unchanged, and a change restarts no node', { skip: without('helm') }, () => {
  const resourcesFile = '\ufeff---\r\n# {{ .é }} "$(HOME)" \\\r\ntopics:\r\n  no: { config: { retention.ms: 604800000 } }'
  const [objects, other] = [render({ resourcesFile }), render({ resourcesFile: 'topics: {}' })]
  assert.ok(objects.some((it) => it.data?.['resources.yaml'] === resourcesFile))
  assert.notEqual(jobOf(objects).metadata.name, jobOf(other).metadata.name)
  assert.deepEqual(jobOf(objects).spec.podFailurePolicy.rules[0].onExitCodes.values, [64])
  const nodesOf = (all) => all.find((it) => it.kind === 'StatefulSet').spec
  assert.deepEqual(nodesOf(objects), nodesOf(other))
  assert.equal(jobOf(render({ resourcesFile, setupJob: { enabled: false } })), undefined)
  assert.throws(() => render({ resourcesFile: 'resources.yaml' }), /Use --set-file/)
  assert.throws(() => render({ resourcesFile: 't\0o\0' }), /must be UTF-8/)
})

if (runsAllVariants)
  void test(
    "the Job finds nothing to change after the script of 0.8.0's chart, and then applies a file",
    { skip: skip || withoutHistory(releases['0.8.0']) },
    async (t) => {
      const values = {
        ...securedValues,
        controllers: 1,
        replicas: 1,
        external: { enabled: false },
        schemaRegistry: { enabled: false },
        topics: [
          { name: 'orders', config: { 'retention.ms': 604800000 } },
          { name: 'orders', partitions: 9, config: { 'retention.ms': '2d', 'cleanup.policy': '[compact,delete]' } },
        ],
      }
      const pods = new Pods(t, render(values))
      const [node] = await pods.createNodes()
      await node.start()
      const upgrade = async (more, expected = 0, options = {}) => {
        const { status, stdout, stderr } = await pods.runSetupOf(render({ ...values, ...more }, options))
        assert.equal(status, expected, stderr)
        return stderr + stdout
      }
      await upgrade({ image: { tag: '0.9.0' } }, 0, { chart: releasedChart(releases['0.8.0']) })
      assert.equal(await upgrade({}), 'Applied 0 changes.\n')

      pods.objects.push({ kind: 'Secret', metadata: { name: 'mailer' }, data: { password: btoa('mailer-secret') } })
      const setupJob = { extraEnv: [{ name: 'MAILER', valueFrom: { secretKeyRef: { name: 'mailer', key: 'password' } } }] }
      const resourcesFile = `
      topics: { no: {} }
      queues: { emails: {} }
      users: { mailer: { password: { env: MAILER }, acls: [{ role: consumer, queues: [emails] }] } }`
      assert.match(await upgrade({ resourcesFile, setupJob }), /created queue emails.*created user mailer.*acls mailer/s)

      await node.container.exec(['odradek', 'produce', 'no'], 'one\n')
      const deletion = { resourcesFile: 'topics: { no: { absent: true } }' }
      assert.match(await upgrade(deletion, 64), /add "no" to the chart's value setupJob.allowLoss\.\n.*Nothing was changed/)
      assert.match(await upgrade({ ...deletion, setupJob: { allowLoss: ['no'] } }), /deleted topic no/)
    },
  )

if (runsAllVariants)
  void test('the Job applies topics, users and ACLs while a pod is down, and kcat logs in with PLAIN', { skip }, async (t) => {
    const users = [{ name: 'ops', plain: true, acls: [{ role: 'producer', topics: ['orders'] }] }]
    const objects = render({ ...securedValues, users, external: { enabled: false }, schemaRegistry: { enabled: false } })
    const pods = new Pods(t, objects, { RACK: 'east' })
    const nodes = await pods.createNodes()
    await Promise.all(nodes.map((it) => it.start()))
    await nodes[0].container.stop()

    const job = jobOf(objects)
    const { command } = job.spec.template.spec.containers[0]
    command[command.indexOf('--wait=10m')] = '--wait=10s'
    const applied = await pods.run(job)
    assert.equal(applied.status, 0, applied.stderr)
    assert.match(applied.stderr, /created topic orders; partitions: 2/)

    const { container, port } = nodes[1]
    assert.match((await container.exec(['odradek', 'node', 'list'])).stdout, / east /)
    assert.match((await container.exec(['odradek', 'topic', 'list'])).stdout, /^orders +2 +3 /m)
    const produceWith = (password) => {
      const tls = ['security.protocol=SASL_SSL', `ssl.ca.location=${container.path('/etc/kafka/secrets/ca.crt')}`]
      // The pods have loopback addresses here, and old librdkafka verifies only DNS names.
      const settings = [
        ...tls,
        'ssl.endpoint.identification.algorithm=none',
        'sasl.mechanism=PLAIN',
        'sasl.username=ops',
        `sasl.password=${password}`,
      ]
      return execute(['kcat', '-P', '-b', `127.0.0.1:${port}`, '-t', 'orders', ...settings.flatMap((it) => ['-X', it])], { input: 'one\n' })
    }
    const produced = await produceWith(contentOf(pods.find('Secret', 'odradek-user-ops'), 'password'))
    assert.equal(produced.status, 0, produced.stderr)
    assert.match((await produceWith('wrong')).stderr, /Authentication failed/)
  })
