// Runs the module that the argument names, and checks that the process is as it was before. It must exit by itself.
import assert from 'node:assert/strict'
import { setImmediate } from 'node:timers/promises'
import { cachedDataVersionTag } from 'node:v8'
// Node itself wraps process.chdir when it first loads this module.
import 'node:worker_threads'

/** Getters are not called, because some of Node's replace themselves on first use. */
function functionsOf(object) {
  return Object.entries(Object.getOwnPropertyDescriptors(object)).filter(([, { value }]) => typeof value === 'function')
}

function snapshot() {
  return {
    process: functionsOf(process),
    timers: [setTimeout, setInterval, globalThis.setImmediate, Date, Date.now, performance.now],
    globals: Object.keys(globalThis),
    listeners: process.eventNames().map((name) => [name, process.listeners(name)]),
    // The tag includes a hash of V8's flags.
    v8Flags: cachedDataVersionTag(),
    env: { ...process.env },
    exitCode: process.exitCode,
    title: process.title,
    stackTraceLimit: Error.stackTraceLimit,
    threads: process.report.getReport().workers.length,
  }
}

const before = snapshot()
await import(process.argv[2])
await setImmediate()
assert.deepEqual(snapshot(), before)

// A cluster that is never stopped must not keep the process alive.
await (await import('odradek/testing')).startCluster()
