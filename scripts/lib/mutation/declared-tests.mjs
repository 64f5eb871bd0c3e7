// A replacement for node:test that collects the declared tests. Node's own runner cannot run a test a second time.
import { mock } from 'node:test'

/** @typedef {{ name: string, body: (context: object) => unknown }} DeclaredTest */

function unsupported(name) {
  return () => {
    throw new Error(`npm run mutate does not support ${name} of node:test`)
  }
}

/** Calls `load` with the replacement, and returns the tests that it declares. @returns {DeclaredTest[]} */
export function collectTests(load) {
  const tests = []
  const unlessSkipped = (declare) => (name, optionsOrBody, body) => {
    if (body === undefined) declare(name, optionsOrBody)
    else if (!optionsOrBody.skip) declare(name, body)
  }
  const test = unlessSkipped((name, body) => tests.push({ name, body }))
  const describe = unlessSkipped((_, body) => body())
  const hooks = ['before', 'after', 'beforeEach', 'afterEach'].map((name) => [name, unsupported(`${name}()`)])
  load(Object.assign(test, { test, describe, mock }, Object.fromEntries(hooks)))
  return tests
}

/** Rejects if the test fails. @param {DeclaredTest} test */
export async function runTest({ name, body }) {
  const cleanUps = []
  try {
    await body({ name, mock, after: (cleanUp) => cleanUps.push(cleanUp), test: unsupported('t.test()') })
  } finally {
    mock.reset()
    for (const cleanUp of cleanUps) await cleanUp()
  }
}
