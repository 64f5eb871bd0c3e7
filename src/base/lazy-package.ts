import type nodeModule from 'node:module'
import { runInThisContext } from 'node:vm'

/**
 * Node's own `createRequire`. webpack replaces a direct call with `undefined`. Jest has its own, which under jsdom picks a package's build
 * for browsers.
 */
function requireFrom(file: string): NodeJS.Require {
  return (runInThisContext('process.getBuiltinModule("node:module")') as typeof nodeModule).createRequire(file)
}

let mainFile: string | undefined

/** Names the application's main file, beside which a bundled application has its packages. */
export function setMainFile(file: string | undefined): void {
  mainFile = file
}

/**
 * A `require` that finds the package: from this file, or else from the application's main file. In a bundle, `import.meta.url` can be
 * missing (esbuild's CommonJS), or a path on the machine that built it (webpack).
 */
export function packageLoader(name: string): NodeJS.Require {
  const ownFile = import.meta.url ?? __filename
  const files = mainFile === undefined ? [] : [ownFile, mainFile]
  return requireFrom(files.find((file) => resolvesFrom(file, name)) ?? ownFile)
}

function resolvesFrom(file: string, name: string): boolean {
  try {
    requireFrom(file).resolve(name)
    return true
  } catch {
    return false
  }
}

let beforeLoading: (name: string) => void = () => {}

/** `prepare` must make sure that file descriptors are free: Node.js remembers a package.json that it could not open as missing. */
export function beforeLoadingPackages(prepare: (name: string) => void): void {
  beforeLoading = prepare
}

/**
 * Loads a package on first use. Unlike `import()`, it is synchronous, opens one file at a time, and tries again after a failure. `toError`
 * converts that failure.
 */
export function lazyPackage<T>(name: string, toError: (error: unknown) => unknown = (error) => error): () => T {
  let loaded: T | undefined
  return () => {
    if (loaded === undefined) {
      beforeLoading(name)
      try {
        loaded = packageLoader(name)(name) as T
      } catch (error) {
        throw toError(error)
      }
    }
    return loaded
  }
}
