// One formatted node that has not started, for the tests of the directory lock.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Node } from '../rig/node.mjs'
import { freePorts, temporaryDirectory } from '../rig/processes.mjs'

/** @param {import('node:test').TestContext} t @param {string} [logDirectory] a directory that another node has already formatted */
export async function singleNode(t, logDirectory) {
  const dataDir = temporaryDirectory('lock')
  const directory = logDirectory ?? join(dataDir, 'data')
  const [port = 0, controllerPort = 0] = await freePorts(2)
  const properties = {
    'process.roles': 'broker,controller',
    'node.id': 1,
    'controller.quorum.voters': `1@127.0.0.1:${controllerPort}`,
    listeners: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`,
    'controller.listener.names': 'CONTROLLER',
    'log.dirs': directory,
  }
  const node = new Node({ kind: 'odradek', id: 1, port, controllerPort, dataDir, properties })
  // The directory stays until this process exits, because a second node may still write to it.
  t.after(async () => {
    node.kill()
    await node.waitDown()
  })
  if (logDirectory === undefined) await node.format()
  return { node, directory, lockPath: join(directory, '.lock') }
}

/** @param {Node} node */
export async function assertRefused(node) {
  node.spawn()
  await node.waitDown()
  assert.equal(node.ended?.code, 70)
  assert.match(readFileSync(node.logFile, 'utf8'), /is in use by another process/)
}
