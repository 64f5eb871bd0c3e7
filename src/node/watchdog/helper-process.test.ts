import assert from 'node:assert/strict'
import { test } from 'node:test'
import { forkHelper } from './helper-process.ts'
import { identityOf } from './listener-sockets.ts'

test('a socket that the broker closes before the helper starts does not end the watchdog', { skip: process.platform !== 'linux' }, () => {
  const fd = 900
  assert.equal(identityOf(fd), null)
  assert.equal(forkHelper([{ fd, identity: 'socket:[1]', isListening: false }]), null)
})
