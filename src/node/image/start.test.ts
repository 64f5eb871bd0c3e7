// @needs own-process
// The checks of a start in the image, below a temporary root.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, extname, join } from 'node:path'
import { describe, test, type TestContext } from 'node:test'
import { type Environment, singleNodeProperties } from '../../config/environment.ts'
import { withNewBrokerId } from '../new-broker-id.ts'
import { loadGivenConfig } from '../server-properties.ts'
import { sourcesOf } from '../server-sources.ts'
import { systemPorts } from '../system/ports.ts'
import { maybeCheckVolumes } from './check-volumes.ts'

const silent = { write: () => {} }
const declared = '/var/lib/kafka/data'
const singleNode = singleNodeProperties([])

function enterImage(t: TestContext, ...files: string[]): string {
  const root = mkdtempSync(join(tmpdir(), 'odradek-image-'))
  process.env['ODRADEK_IMAGE_ROOT'] = root
  t.after(() => {
    delete process.env['ODRADEK_IMAGE_ROOT']
    rmSync(root, { recursive: true })
  })
  for (const file of files) {
    mkdirSync(dirname(join(root, file)), { recursive: true })
    writeFileSync(join(root, file), '')
  }
  return root
}

describe('a start in the image', { skip: process.platform === 'win32' && 'the image runs on Linux' }, () => {
  test('log.dirs and log.dir win over data at a default path, and the empty node warns', (t) => {
    const root = enterImage(t, `${declared}/meta.properties`)
    for (const key of ['log.dirs', 'log.dir']) {
      const config = loadGivenConfig(null, [...singleNode, `${key}=${root}/logs`], silent)
      assert.deepEqual(config.logDirs, [`${root}/logs`])
      const messages: string[] = []
      maybeCheckVolumes(process.env, config, { write: (_level, _event, message) => void messages.push(message) })
      assert.match(messages.join(), /does not use the data in \/var\/lib\/kafka\/data/)
    }
  })

  test('a node with metadata.log.dir at a default path starts again', (t) => {
    const root = enterImage(t, `${declared}/meta.properties`, '/tmp/kafka-logs/meta.properties')
    const config = loadGivenConfig(null, [...singleNode, `metadata.log.dir=${root}/tmp/kafka-logs`], silent)
    assert.deepEqual(config.logDirs, [root + declared])
  })

  test("another image's variables are refused or completed only in the image, and only without a file", () => {
    const variablesOf = (environment: Environment, file?: string) =>
      sourcesOf({ file, fromEnv: true, overrides: [] }, environment, () => false, silent).variables.length
    const bitnami = { ALLOW_PLAINTEXT_LISTENER: 'yes', KAFKA_CFG_LISTENERS: 'SSL://:9092' }
    const inImage = { ...bitnami, ODRADEK_IMAGE_ROOT: '/' }
    assert.throws(() => variablesOf(inImage), { exitCode: 64, message: /KAFKA_CFG_SSL_CLIENT_AUTH/ })
    assert.deepEqual([variablesOf(bitnami), variablesOf(inImage, 'server.properties')], [1, 1])
  })

  test("a file in another image's dialect never gets the default node, but a shared env file does", () => {
    const start = (environment: Environment) => () =>
      sourcesOf({ file: undefined, fromEnv: true, overrides: [] }, { ODRADEK_IMAGE_ROOT: '/', ...environment }, () => false, silent)
    for (const name of [
      'ZOOKEEPER_CONNECT',
      'BROKER_ID',
      'NODE_ID',
      'ADV_HOST',
      'ADVERTISED_HOST',
      'ADVERTISED_HOST_NAME',
      'NUM_PARTITIONS',
    ]) {
      for (const ours of [{}, { CLUSTER_ID: 'c' }, { KAFKA_LOG_RETENTION_HOURS: '1' }])
        assert.throws(start({ [name]: '1', ...ours }), { exitCode: 64, message: new RegExp(`does not read ${name},`) })
      assert.doesNotThrow(start({ [name]: '' }))
      assert.doesNotThrow(start({ [name]: '1', ODRADEK_IMAGE_ROOT: '', HOME: '/home/ada' }))
      assert.doesNotThrow(start({ [name]: '1', KAFKA_PROCESS_ROLES: 'broker' }))
    }
    const shared = [
      'ZOOKEEPER_PORT',
      'ZOOKEEPER_SERVICE_HOST',
      'KAFKA_BROKERS',
      'LOG_DIR',
      'PORT',
      'SASL_JAAS_CONFIG',
      'REQUEST_TIMEOUT_MS',
      'MAX_CONNECTIONS',
    ]
    assert.doesNotThrow(start({ ADVERTISED_ITEMS_SERVICE_HOST: '10.0.0.1', ADVERTISED_ITEMS_PORT: 'tcp://10.0.0.1:80' }))
    assert.doesNotThrow(start(Object.fromEntries(shared.map((it) => [it, '1']))))
  })

  test('a log that the user cannot write is refused, also in a writable directory', (t) => {
    const root = enterImage(t)
    mkdirSync(join(root, 'orders-0'), { mode: 0o555 })
    chmodSync(root, 0o777)
    // Root can write everywhere, so the check runs in a process that gives that up.
    const script = `
      const { maybeCheckVolumes } = await import(${JSON.stringify(new URL(`check-volumes${extname(import.meta.url)}`, import.meta.url))})
      if (process.getuid() === 0) process.setuid(1234)
      maybeCheckVolumes(process.env, { metadataLogDir: process.env.ODRADEK_IMAGE_ROOT, logDirs: [] }, console)`
    const { stderr } = spawnSync(process.execPath, ['--input-type=module', '--eval', script], { encoding: 'utf8' })
    assert.match(stderr, /orders-0 belongs to user \d+:\d+, and the node's user/)
  })

  test('logs without meta.properties get no generated broker id', async (t) => {
    enterImage(t, `${declared}/orders-0/00000000000000000000.log`)
    const config = loadGivenConfig(null, ['zookeeper.connect=zookeeper.invalid:2181', 'listeners=PLAINTEXT://:9092'], silent)
    const ports = {
      ...systemPorts(silent),
      get entropy(): never {
        return assert.fail('the node has prepared a request to the ensemble')
      },
    }
    await assert.rejects(withNewBrokerId(ports, config, null), { exitCode: 70, message: /holds the log orders-0/ })
  })
})
