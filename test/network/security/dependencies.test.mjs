// Checks the run-time dependencies in package.json and the lock file.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { root } from '../../rig/peers.mjs'

const read = (name) => JSON.parse(readFileSync(join(root, name), 'utf8'))
const { dependencies, optionalDependencies } = read('package.json')
const { packages } = read('package-lock.json')
const installed = Object.entries(packages).filter(([path, { dev }]) => path !== '' && dev !== true)
const pathsOf = (isWrong) => installed.filter(([, entry]) => isWrong(entry)).map(([path]) => path)

test('SEC-6: every run-time dependency is pinned to the version in the lock file', () => {
  for (const [name, wanted] of Object.entries({ ...dependencies, ...optionalDependencies })) {
    const { name: aliased, version } = packages[`node_modules/${name}`] ?? {}
    assert.equal(wanted, aliased === undefined ? version : `npm:${aliased}@${version}`, name)
  }
})

test('SEC-6: no run-time package has an install script', () => {
  assert.deepEqual(
    pathsOf(({ hasInstallScript }) => hasInstallScript === true),
    [],
  )
})

test('SEC-6: every run-time package has an integrity hash, unless it is an optional build for one platform', () => {
  assert.deepEqual(
    pathsOf(({ integrity, optional }) => integrity === undefined && optional !== true),
    [],
  )
})
