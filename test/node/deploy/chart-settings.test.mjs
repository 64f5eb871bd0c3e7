// @tier integration
// The chart's checks of settings, compared with the broker's, and its hook's check of a downgrade.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { newProblems } from '../../../dist/cli/kubernetes/guard/pod-settings.js'
import { brokerConfigs } from '../../../dist/config/broker-configs.js'
import { intendedKey } from '../../../dist/config/unknown-names.js'
import { validateValue } from '../../../dist/config/values.js'
import { without } from '../../rig/peers.mjs'
import { render, securedValues } from './charts.mjs'

function refusalsOf(values) {
  try {
    render(values)
    return []
  } catch (error) {
    assert.match(error.stderr, /uncheckedSettings/)
    return error.stderr.match(/^(config|extraEnv|topic).*/gm)
  }
}

describe("the chart's checks", { skip: without('helm') }, () => {
  test('name each mistake with its place', () => {
    const values = {
      config: { 'log.retention.hour': -1, 'num.partitions': 'six', 'retention.ms': -1 },
      extraEnv: [{ name: 'KAFKA_AUTO_CREATE_TOPICS_ENABLE', value: 'no' }],
      topics: [{ name: 'orders', config: { 'retention.byte': 1, 'segment.ms': '7days' } }],
    }
    assert.deepEqual(refusalsOf(values), [
      'config: log.retention.hour is not a broker setting. Did you mean log.retention.hours?',
      'config: num.partitions is "six", but must be an integer of at least 1 and at most 2147483647.',
      'config: retention.ms is not a broker setting. Did you mean log.retention.ms?',
      'extraEnv KAFKA_AUTO_CREATE_TOPICS_ENABLE: auto.create.topics.enable is "no", but must be true or false.',
      'topic orders: retention.byte is not a topic setting. Did you mean retention.bytes?',
      'topic orders: segment.ms is "7days", but must be an integer of at least 1.',
    ])
  })

  test('accept references, units of topics, harmless names and listed exceptions', () => {
    const config = {
      'num.partitions': '${env:PARTITIONS}',
      'config.providers.env.class': 'org.apache.kafka.common.config.provider.EnvVarConfigProvider',
      'listener.name.client.ssl.client.auth': 'REQUIRED',
      'advertised.port': 1,
      'log.retention.days': 3,
    }
    const extraEnv = [
      { name: 'KAFKA_BOOTSTRAP_SERVERS', value: 'localhost:9092' },
      { name: 'KAFKA_HEAP_OPTS', value: '-Xmx1g' },
      { name: 'KAFKA_NUM_IO_THREADS', valueFrom: {} },
    ]
    const topics = [{ name: 'a', config: { 'retention.ms': '7d', 'retention.bytes': '1.5 GiB', 'cleanup.policy': '[compact,delete]' } }]
    assert.deepEqual(refusalsOf({ config, extraEnv, topics, uncheckedSettings: ['log.retention.days'] }), [])
  })

  test("agree with the broker's parser", () => {
    const samples = ['-1', '0', ' +08 ', '.5f', '2147483648', '9223372036854775808', 'TRUE', 'compact, delete']
    const cases = [...brokerConfigs.values()]
      // Only the guard checks a gzip level, and no variable can name a key with capitals.
      .filter((key) => key.validator?.kind !== 'gzipLevel' && key.name === key.name.toLowerCase())
      .flatMap((key) => [key.default || 'a', ...samples].map((value) => ({ key, value })))
    const extraEnv = cases.map(({ key, value }) => ({ name: `KAFKA_${key.name.replaceAll('.', '_').toUpperCase()}`, value }))
    assert.deepEqual(
      refusalsOf({ extraEnv }).map((it) => /: (.*"), but/.exec(it)[1]),
      cases.filter(({ key, value }) => validateValue(key, value) !== null).map(({ key, value }) => `${key.name} is "${value}"`),
    )
  })

  test("make the broker's suggestions", () => {
    const names = ['auto.create.topic.enabled', 'kafka.num.partitions', 'log.retnetion.ms', 'log_retention_hours', 'min.in.sync.replica']
    const refusals = refusalsOf({ config: Object.fromEntries(names.map((it) => [it, 1])) })
    assert.deepEqual(
      refusals.map((it) => /mean (.*)\?/.exec(it)[1]),
      names.map(intendedKey),
    )
  })

  test("of the guard accept the chart's own settings", () => {
    const [container] = render(securedValues).find((it) => it.kind === 'StatefulSet').spec.template.spec.containers
    assert.deepEqual(newProblems(container, [{ ...container, env: [] }]), [])
    const env = [...container.env, { name: 'KAFKA_LOG_ROLL_MS', value: '0' }]
    assert.equal(newProblems({ ...container, env }, [container]).length, 1)
  })
})
