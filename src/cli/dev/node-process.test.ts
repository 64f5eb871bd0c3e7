import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { NodeProcess } from './node-process.ts'

/** Exits with 0 only if its channel closes; SIGTERM kills it, as on Windows. */
const program = `process.once('disconnect', () => process.exit(0)); process.send({ event: 'broker-ready' })`

test('on Windows a node is stopped through its IPC channel, and is never sent SIGSTOP', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'odradek-node-process-'))
  const { platform } = process
  t.after(() => {
    Object.defineProperty(process, 'platform', { value: platform })
    rmSync(directory, { recursive: true, force: true })
  })
  const path = join(directory, 'node.cjs')
  writeFileSync(path, program)
  const place = {
    id: 1,
    port: 0,
    controllerPort: 0,
    httpPort: 0,
    isHttpPortRequired: false,
    directory,
    propertiesFile: '',
    logFile: join(directory, 'server.log'),
  }
  const exits: string[] = []
  const node = await new Promise<NodeProcess>((onEvent) => {
    new NodeProcess(place, path, {
      onEvent,
      onRequest: () => assert.fail('the program sends no request'),
      onExit: (_node, { how }) => void exits.push(how),
    }).start()
  })
  Object.defineProperty(process, 'platform', { value: 'win32' })
  node.pause()
  const stateAfterPause = node.state
  await Promise.all([node.stop(), node.stop()])
  assert.deepEqual([stateAfterPause, exits], ['running', ['exit status 0']])
})
