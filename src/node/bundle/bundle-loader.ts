// Runs the bundle of a thread with V8's code cache (decision 0010). scripts/lib/bundle.mjs keeps this module outside the bundles.
import { createRequire } from 'node:module'
import { dirname, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Millis } from '../../base/units.ts'
import { CachedScript } from './cached-script.ts'

/** By this time after its start, a node has usually compiled the code of elections and first requests. */
const warmUpMs: Millis = 1_000

/** A bundle is one function expression. A script from the code cache cannot use `import()`, so it gets `importPackage`. */
type Bundle = (module: object, require: (name: string) => unknown, importPackage: (name: string) => unknown, moduleUrl: string) => void

/** Null in an unbundled program. */
let running: CachedScript | null = null

/** Returns the bundle's exports. */
export function runBundle(baseUrl: string, file: string): unknown {
  const url = new URL(file, baseUrl)
  const path = fileURLToPath(url)
  const require = createRequire(path)
  const module = { exports: {} }
  running = new CachedScript(path, cacheDirectoryOf(path, process.env))
  const bundle = running.script.runInThisContext({ displayErrors: false }) as Bundle
  bundle(
    module,
    (name) => (name.endsWith('/bundle-loader.js') ? { saveCodeCache, saveCodeCacheWhenWarm } : require(name)),
    (name) => import(name),
    url.href,
  )
  return module.exports
}

/**
 * Follows the variables of Node's own compile cache. A cache is executable code, so the default is the program's directory and never a shared
 * one. Cached functions have no coverage counters.
 */
export function cacheDirectoryOf(bundlePath: string, env: NodeJS.ProcessEnv): string | null {
  const { NODE_COMPILE_CACHE: directory = '', NODE_DISABLE_COMPILE_CACHE: disable = '', NODE_V8_COVERAGE: coverage = '' } = env
  if (disable !== '' || coverage !== '') return null
  return directory === '' ? dirname(bundlePath) : resolve(directory, 'odradek')
}

/** Call it only after a successful start, because a cache is never extended. Never rejects. */
export async function saveCodeCache(): Promise<void> {
  await running?.maybeSave()
}

export function saveCodeCacheWhenWarm(): void {
  setTimeout(() => void saveCodeCache(), warmUpMs).unref()
}
