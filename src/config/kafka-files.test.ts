import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { parseServerConfig, reconfigured } from './parse-server-config.ts'
import type { ParsedServerConfig, ServerConfig } from './server-config.ts'

const standard = [
  'process.roles=broker,controller',
  'node.id=1',
  'controller.quorum.voters=1@localhost:9093',
  'listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093',
  'controller.listener.names=CONTROLLER',
  'log.dirs=logs',
]
const brokerOnly = ['process.roles=broker', 'node.id=2', 'listeners=PLAINTEXT://localhost:9092']

function parse(lines: readonly string[]): ParsedServerConfig {
  const pairs = [...standard, ...lines].map((it) => [it.slice(0, it.indexOf('=')), it.slice(it.indexOf('=') + 1)] as const)
  return parseServerConfig([...new Map(pairs)].map(([name, value], i) => ({ name, value, line: i + 1 })))
}

function start(...lines: readonly string[]): ServerConfig & { readonly warnings: string } {
  const parsed = parse(lines)
  assert.ok('config' in parsed, JSON.stringify(parsed))
  return { ...parsed.config, warnings: parsed.warnings.map((it) => `${it.name} ${it.message}`).join('\n') }
}

describe('a file that starts Kafka starts with a warning', () => {
  const cases: readonly (readonly [line: string, warning: RegExp])[] = [
    ['max.request.size=5000000', /client configuration.*message\.max\.bytes/],
    ['schema.registry.url=http://localhost:8081', /not a known configuration and is ignored$/],
    ['advertised.host.name=kafka-1', /use advertised\.listeners$/],
    ['port=9092', /use listeners$/],
    ['confluent.balancer.enable=true', /another Kafka distribution/],
    ['cluster.id=abc', /storage format/],
    ['super.users=User:root', /back up SCRAM users; without an authorizer/],
    ['allow.everyone.if.no.acl.found=false', /no effect without an authorizer/],
    ['KAFKA_NUM_PARTITIONS=3', /did you mean num\.partitions\?/],
    ['ssl.keystore.locaton=/a', /did you mean ssl\.keystore\.location\?/],
    ['authorizer.class.nam=', /did you mean authorizer\.class\.name\?/],
    ['zookeeper.connection.timeout.ms=6000', /ZooKeeper is not used/],
    ['zookeeper.set.acl=perhaps', /ZooKeeper is not used/],
    ['listener.name.plaintext.oauthbearer.vendor.option=1', /no effect/],
    ['leader.replication.throttled.rate=fast', /is ignored: Invalid value/],
    ['create.topic.policy.class.name=com.example.Names', /com\.example\.Names.*policy is not enforced/],
    ['client.quota.callback.class=com.example.Quotas', /com\.example\.Quotas.*only the quotas that are set with "odradek quota"/],
    ['alter.config.policy.class.name=com.example.Limits', /com\.example\.Limits.*policy is not enforced/],
    ['group.consumer.assignors=com.example.Mine,range', /com\.example\.Mine.*groups use range$/],
    ['replica.selector.class=com.example.Nearest', /consumers fetch from leaders/],
    ['log.local.retention.ms=1000', /no effect without tiered storage; log\.retention\.ms/],
    ['controller.quorum.voters=1@0.0.0.0:9093', /only on this machine/],
    ['controller.quorum.voters=1@a:9093,1@b:9093', /more than once/],
    ['controller.quorum.voters=1@localhost:9093,', /empty entry/],
    ['advertised.listeners=PLAINTEXT://localhost:9092,', /empty entry/],
    ['listeners=PLAINTEXT://localhost:9092, ,CONTROLLER://localhost:9093', /empty entry/],
    ['controller.listener.names=,CONTROLLER', /empty entry/],
    ['advertised.listeners=PLAINTEXT://[::]:9092', /only on this machine/],
    ['group.min.session.timeout.ms=1800001', /no member can join/],
    ['listener.name.ssl.ssl.client.auth=require', /is ignored: Invalid value/],
    ['listener.name.other.sasl.server.max.receive.size=big', /is ignored: Invalid value/],
  ]
  for (const [line, warning] of cases) test(line, () => assert.match(start(line).warnings, warning))

  test('a misspelled key that repeats the value of the real one', () => {
    const authorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
    assert.match(start(`authorizer.class.name=${authorizer}`, `authorizer.class.nam=${authorizer}`).warnings, /did you mean/)
  })

  test("a mistake in the settings of a broker's logs, on a node that is only a controller", () => {
    const controllerOnly = ['process.roles=controller', 'listeners=CONTROLLER://localhost:9093']
    for (const lines of [['cordoned.log.dirs=/other'], ['log.cleaner.min.compaction.lag.ms=5', 'log.cleaner.max.compaction.lag.ms=2']]) {
      assert.ok('problems' in parse(lines))
      assert.match(start(...controllerOnly, ...lines).warnings, /^(cordoned.log.dirs|log.cleaner.min.compaction.lag.ms) /m)
    }
  })
})

test("Kafka's lenient value syntax is accepted", () => {
  assert.equal(start('log.retention.hours=-5').topicDefaults.retentionMs, -1)
  assert.deepEqual(start('controller.quorum.voters=1@CONTROLLER://a:9093').controllerQuorumVoters, [{ id: 1, host: 'a', port: 9093 }])
  assert.equal(start('listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,').listeners.length, 2)
  assert.deepEqual([...start('max.connections.per.ip.overrides=a : 5,').maxConnectionsPerIpOverrides], [['a', 5]])
})

test('timers that conflict get a warning', () => {
  assert.match(start('broker.heartbeat.interval.ms=2000', 'broker.session.timeout.ms=3000').warnings, /at most half/)
})

test("a dynamic value for one listener leaves the file's general value in effect", () => {
  const dynamic = new Map([['listener.name.plaintext.log.retention.ms', '1']])
  assert.equal(reconfigured(start('log.retention.ms=-1'), new Map(), dynamic).topicDefaults.retentionMs, -1)
})

test('a listener without a protocol may be a controller listener that is not named as one', () => {
  const parsed = parse(['controller.listener.names=CONTROLER'])
  assert.ok('problems' in parsed)
  assert.match(parsed.problems[0]?.message ?? '', /^CONTROLLER has no security protocol.*controller\.listener\.names$/)
})

test('near misses of the keys that turn protection on are refused together', () => {
  const lines = ['authoriser.class.name=a.B', 'AUTHORIZER_CLASS_NAME=a.B', 'security.interbroker.protocol=SSL']
  const parsed = parse(lines)
  assert.ok('problems' in parsed)
  assert.deepEqual(
    parsed.problems.map((it) => /did you mean (.*)\?/.exec(it.message)?.[1]),
    ['authorizer.class.name', 'authorizer.class.name', 'security.inter.broker.protocol'],
  )
})

describe('defaults adapt to the values that the file sets', () => {
  const timers = (...lines: readonly string[]) => {
    const config = start(...lines)
    return [config.brokerHeartbeatIntervalMs, config.brokerSessionTimeoutMs]
  }

  test('the session timeout and the heartbeat interval follow each other', () => {
    assert.deepEqual(timers('broker.heartbeat.interval.ms=2000'), [2000, 9000])
    assert.equal(start('broker.heartbeat.interval.ms=2000').warnings, '')
    assert.deepEqual(timers('broker.heartbeat.interval.ms=500'), [500, 1300])
    assert.deepEqual(timers('broker.session.timeout.ms=300'), [50, 300])
    assert.deepEqual(timers('broker.session.timeout.ms=9000'), [200, 9000])
  })

  test("a broker-only node heartbeats often enough for the controllers' default, unless it sets the session timeout", () => {
    const lines = [...brokerOnly, 'broker.heartbeat.interval.ms=2000']
    assert.deepEqual(timers(...lines), [200, 1300])
    assert.match(start(...lines).warnings, /set broker\.session\.timeout\.ms on the controllers/)
    assert.deepEqual(timers(...lines, 'broker.session.timeout.ms=9000'), [2000, 9000])
  })

  test('limits grow to fit', () => {
    assert.equal(start('socket.request.max.bytes=600000000').queuedMaxRequestBytes, 600_000_000)
    assert.equal(start('replica.fetch.wait.max.ms=20000').replicaLagTimeMaxMs, 60_000)
    assert.equal(start('message.max.bytes=20000000').offsetsTopicSegmentBytes, 20_000_000)
    assert.equal(start('max.connections.per.ip=30000').maxConnections, 30_000)
    assert.equal(start('max.connections.per.ip.overrides=10.0.0.1:40000').maxConnections, 40_000)
  })

  test('a value that is set never changes', () => {
    assert.equal(start('max.connections.per.ip=30000', 'max.connections=5').maxConnections, 5)
    assert.ok('problems' in parse(['socket.request.max.bytes=600000000', 'queued.max.request.bytes=300000000']))
  })
})
