// @tier integration
// @alone runs six nodes within the time limits of the demo
// @seconds 40
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { dist } from '../rig/build.mjs'
import { root } from '../rig/peers.mjs'
import { DevProcess } from './dev-process.mjs'

test('the demo of two sites moves running clients, and accounts for every record', async () => {
  const demo = new DevProcess([process.execPath, join(root, 'scripts', 'demo.mjs'), '--sites'], { env: { ODRADEK_DIST: dist } })
  assert.equal((await demo.ended).code, 0, demo.output + demo.errors)
  assert.match(demo.output, /To west and back +[1-9]\d* records: 0 failed sends, 0 lost/)
  assert.match(demo.output, /[1-9]\d* mirrored, [1-9]\d* set aside by failback, 0 lost/)
  assert.match(demo.output, /resumed at offsets [1-9].*: 0 skipped/)
})
