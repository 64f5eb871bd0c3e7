// @needs own-process
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { hostname, tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Log } from '../base/ports.ts'
import { loadServerConfig } from './server-properties.ts'
import { escapeProperty } from '../cli/dev/secure-files.ts'

const silentLog: Log = { write: () => {} }

test('a listener without a host binds to all interfaces and advertises the host name; a controller advertises its voter address', () => {
  const directory = mkdtempSync(join(tmpdir(), 'odradek-properties-'))
  const file = join(directory, 'server.properties')
  const lines = [
    'process.roles=broker,controller',
    'node.id=1',
    'controller.quorum.voters=1@localhost:9093',
    'listeners=PLAINTEXT://:9092,CONTROLLER://:9093',
    'controller.listener.names=CONTROLLER',
    `log.dirs=${escapeProperty(directory)}`,
  ]
  writeFileSync(file, lines.join('\n'))
  const config = loadServerConfig(file, [], silentLog)
  rmSync(directory, { recursive: true })
  assert.deepEqual(
    config.listeners.map((it) => it.host),
    ['', ''],
  )
  assert.deepEqual(
    config.advertisedListeners.map(({ host, port }) => [host, port]),
    [[hostname(), 9092]],
  )
  assert.deepEqual(
    config.controllerAdvertisedListeners.map(({ host, port }) => [host, port]),
    [['localhost', 9093]],
  )
})
