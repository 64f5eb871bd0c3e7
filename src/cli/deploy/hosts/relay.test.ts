import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { test, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { addressOf } from '../../../base/address.ts'
import { probe } from '../../../network/client/probe.ts'
import { Context } from '../../cluster/context.ts'
import type { DialTarget, HostState } from './host.ts'
import { clientConfigOf, readDescriptionIn } from '../cluster-directory.ts'
import { serverProperties } from '../host-folder.ts'
import { init } from '../init.ts'
import { relayedContext } from './relay.ts'

function site(t: TestContext) {
  const out = mkdtempSync(join(tmpdir(), 'odradek-relay-'))
  t.after(() => rmSync(out, { recursive: true }))
  let output = ''
  const stream = Object.assign(new PassThrough(), { write: (text: string) => (output += text) !== '' })
  const terminal = { stdin: stream, stdout: stream, stderr: stream, env: {}, onInterrupt: () => {}, exit: () => {} }
  const ports = { port: 1, controllerPort: 2, internalPort: 3, httpPort: 4 }
  init(terminal, { hosts: ['h1'], out, ...ports, dataDir: '/data', set: [] }, fileURLToPath(import.meta.url))
  const description = readDescriptionIn(out)
  const config = serverProperties(description, description.nodes[0] ?? assert.fail())
  const dialled: string[] = []
  const dial = (target: DialTarget) => {
    dialled.push(addressOf(target))
    return new PassThrough().destroy(new Error('refused'))
  }
  const context = new Context(terminal, { output: 'table', timeout: 1000 }, { bootstrap: [] }, t.signal)
  const open = (edit: string, change = edit) => {
    const state: Partial<HostState> = { files: { 'server.properties': config + edit } }
    const sessions = [{ host: { name: 'h1', isOpen: () => true, dial }, state: state as HostState }]
    return relayedContext(context, out, sessions, () => config + change).client
  }
  const login = (edit: string, change = edit): string => {
    const { security, bootstrap } = open(edit, change).options
    return `${security?.protocol} ${bootstrap.map(addressOf).join()}`
  }
  return { open, login, dialled, output: () => output, loseLogin: () => rmSync(clientConfigOf(out)) }
}

const saslBetweenNodes = 'listener.security.protocol.map=CLIENT:SASL_SSL,INTERNAL:SASL_SSL,CONTROLLER:SSL'

test('a run logs in as a node, unless that cannot work or would hide a broken client listener', (t) => {
  const { login } = site(t)
  assert.equal(login('', 'num.partitions=2'), 'SSL h1:3')
  assert.equal(login('sasl.enabled.mechanisms=PLAIN'), 'SSL h1:3')
  assert.equal(login('', 'sasl.enabled.mechanisms=PLAIN'), 'SASL_SSL h1:1')
  assert.equal(login(saslBetweenNodes), 'SASL_SSL h1:1')
  assert.equal(login('listener.name.internal.ssl.keystore.location=/own.jks'), 'SASL_SSL h1:1')
})

test('a run without a password follows a new port, repairs invalid listeners, and states its limits', (t) => {
  const { login, loseLogin, output } = site(t)
  loseLogin()
  assert.equal(login('', 'advertised.listeners=INTERNAL://h1:5'), 'SSL h1:3,h1:5')
  assert.match(output(), /cannot check that clients can still log in/)
  assert.equal(login('advertised.listeners=typo', ''), 'SSL h1:3')
  assert.throws(() => login('', saslBetweenNodes), /Put an administrator's login into/)
})

test('a host dials the bound address of its listener, unless the run changes that listener', async (t) => {
  const { open, loseLogin, dialled } = site(t)
  loseLogin()
  const { network } = open('', 'advertised.listeners=CLIENT://h1:7,INTERNAL://h1:3').ports
  for (const port of [3, 1, 7]) await probe(network, 'h1', port, 1000)
  assert.deepEqual(dialled, ['127.0.0.1:3', 'h1:1', 'h1:7'])
})
