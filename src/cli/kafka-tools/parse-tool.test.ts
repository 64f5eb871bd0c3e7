import assert from 'node:assert/strict'
import { PassThrough } from 'node:stream'
import { test } from 'node:test'
import { parseTool } from './parse-tool.ts'

function parse(line: string) {
  const [name = '', ...args] = line.split(' ')
  return parseTool(name, args, { stdout: new PassThrough(), stderr: new PassThrough() })
}

function odradekArguments(line: string): string {
  const { action } = parse(line)
  assert.ok(action.kind === 'records')
  return action.odradekArguments.join(' ')
}

test('the console tools translate to produce and consume', () => {
  assert.equal(
    odradekArguments(
      'kafka-console-producer --broker-list a:1 --topic t --producer.config f --property parse.key=true --compression-codec',
    ),
    'produce --bootstrap-server=a:1 --command-config=f --key-separator=\t --compression=gzip -- t',
  )
  assert.equal(
    odradekArguments(
      'kafka-console-consumer --bootstrap-server=a:1 --topic t --partition 1 --offset 7 --timeout-ms 500 --property key.separator=:',
    ),
    'consume --bootstrap-server=a:1 --from=7 --partition=1 --idle-timeout=500 --isolation-level=read_committed --null-text=null -- t',
  )
  assert.match(odradekArguments('kafka-console-consumer -b a:1 --topic t --group g'), / --group=g /)
})

test('--config is the client file of kafka-cluster, and a topic setting of kafka-topics', () => {
  assert.equal(parse('kafka-cluster cluster-id -b PLAINTEXT://a:1 --config f').flags.commandConfig, 'f')
  const { action, flags } = parse('kafka-topics -b a:1 --create --topic t --config a=b=c --config d=')
  assert.ok(action.kind === 'topics')
  assert.deepEqual([action.flags.config, flags.commandConfig], [{ a: 'b=c', d: '' }, undefined])
})

test('cub kafka-ready takes its flags before or after the broker count and the seconds', () => {
  for (const line of ['cub kafka-ready -c f -b a:1 3 20', 'cub kafka-ready 3 20 -b a:1 --config f']) {
    const { action, flags } = parse(line)
    assert.deepEqual([action, flags.timeout, flags.commandConfig], [{ kind: 'ready', brokers: 3, timeoutMs: 20_000 }, 20_000, 'f'])
  }
})

test('kafka-configs splits properties at the commas outside brackets', () => {
  assert.deepEqual(parse('kafka-configs -b a:1 --alter --topic t --add-config a=1,b=[x,y],c=d=e --delete-config f,g').action, {
    kind: 'configs',
    topic: 't',
    changes: [
      { name: 'a', operation: 'set', value: '1' },
      { name: 'b', operation: 'set', value: 'x,y' },
      { name: 'c', operation: 'set', value: 'd=e' },
      { name: 'f', operation: 'delete' },
      { name: 'g', operation: 'delete' },
    ],
  })
})

test('a flag without a translation is refused', () => {
  const refusals: readonly [string, RegExp][] = [
    ['kafka-topics --list', /--bootstrap-server is required/],
    ['kafka-topics -b a:b --list', /Expected host:port/],
    ['kafka-topics -b a:1 --list --delete', /exactly one of/],
    ['kafka-topics -b a:1 --delete', /--delete needs --topic/],
    ['kafka-topics -b a:1 --alter --topic t --config a=b', /--config cannot be used with --alter/],
    ['kafka-topics -b a:1 --create --topic t --replica-assignment 1', /unknown option '--replica-assignment'/],
    ['kafka-console-consumer -b a:1 --topic t --group g --partition 0', /'--group <id>' cannot be used with/],
    ['kafka-console-consumer -b a:1 --topic t --offset 3', /--offset needs --partition/],
    ['kafka-console-producer -b a:1 --topic t --property parse.headers=true', /Only parse.key and key.separator/],
    ['kafka-cluster unregister -b a:1', /only cluster-id/],
    ['kafka-topics --list --zookeeper zk:2181', /write --bootstrap-server HOST:9092/],
    ['kafka-acls --list', /Use 'odradek acl'/],
    ['kafka-consumer-groups -b a:1', /only --list/],
    ['kafka-consumer-groups -b a:1 --list --state', /unknown option '--state'/],
    ['kafka-metadata-quorum -b a:1 describe', /only describe --status/],
    ['kafka-metadata-quorum -b a:1 add-controller --status', /only describe --status/],
    ['kafka-configs -b a:1 --alter --entity-type users --entity-name u --add-config a=b', /'odradek user'/],
    ['kafka-configs -b a:1 --alter --entity-name t --add-config a=b', /pass --entity-type topics/],
    ['kafka-configs -b a:1 --topic t --add-config a=b', /--alter with/],
    ['kafka-configs -b a:1 --topic t --alter', /--alter with/],
    ['kafka-configs -b a:1 --topic t --describe --delete-config a', /cannot be used with/],
    ['kafka-configs -b a:1 --topic t --alter --add-config cleanup.policy=compact,delete', /Expected name=value/],
    ['cub kafka-ready -z zk:2181 1 20', /write --bootstrap-server HOST:9092/],
    ['cub kafka-ready -b a:1 1', /missing required argument 'seconds'/],
    ['cub kafka-ready -b a:1 1 soon', /Expected an integer/],
    ['cub kafka-ready -b a:1 1 10 10', /takes only/],
    ['cub zk-ready zk:2181 30', /until nc -z HOST PORT/],
    ['cub sr-ready registry 8081 30', /until nc -z HOST PORT/],
    ['zookeeper-server-start zookeeper.properties', /withKraft/],
  ]
  for (const [line, message] of refusals) assert.throws(() => parse(line), { message }, line)
})
