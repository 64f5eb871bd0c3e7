// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runsInForeground } from './launcher.ts'

test('npx and scripts that wait for the command tie the process to npm', () => {
  for (const script of [
    'odradek',
    '"odradek"',
    'odradek server server.properties',
    'ODRADEK_LOG_LEVEL=debug ./node_modules/.bin/odradek server a.properties > log 2>&1',
    'odradek storage format -g -t id -c a.properties && odradek server a.properties | tee log',
  ])
    assert.equal(runsInForeground(script, 'server'), true, script)
})

test('a detached process and one started by another program are not tied to npm', () => {
  for (const script of [
    '',
    'odradek server a.properties &',
    'odradek server a.properties > log 2>&1 & sleep 5',
    'nohup odradek server a.properties',
    'setsid -f odradek server a.properties',
    'pm2 start odradek',
    'node --test',
    'odradek storage format -t id -c a.properties && ./start-daemon.sh',
    'odradek dev',
  ])
    assert.equal(runsInForeground(script, 'server'), false, script)
})
