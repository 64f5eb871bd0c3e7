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
    'consume --bootstrap-server=a:1 --from=7 --partition=1 --idle-timeout=500 --isolation-level=read_uncommitted -- t',
  )
  assert.match(odradekArguments('kafka-console-consumer -b a:1 --topic t --group g'), / --group=g /)
})

test('--config is the client file of kafka-cluster, and a topic setting of kafka-topics', () => {
  assert.equal(parse('kafka-cluster cluster-id -b PLAINTEXT://a:1 --config f').flags.commandConfig, 'f')
  const { action, flags } = parse('kafka-topics -b a:1 --create --topic t --config a=b=c --config d=')
  assert.ok(action.kind === 'topics')
  assert.deepEqual([action.flags.config, flags.commandConfig], [{ a: 'b=c', d: '' }, undefined])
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
    ['kafka-consumer-groups --list', /Use 'odradek group'/],
    ['zookeeper-server-start zookeeper.properties', /withKraft/],
  ]
  for (const [line, message] of refusals) assert.throws(() => parse(line), { message }, line)
})
