import { createRequire } from 'node:module'

/** In an application that is bundled as CommonJS, `import.meta` is empty, and packages are found from the bundle's file. */
export function packageLoader(): NodeJS.Require {
  return createRequire(import.meta.url ?? __filename)
}

let beforeLoading: (name: string) => void = () => {}

/** `prepare` must make sure that file descriptors are free: Node.js remembers a package.json that it could not open as missing. */
export function beforeLoadingPackages(prepare: (name: string) => void): void {
  beforeLoading = prepare
}

/** Call this before reading any file of a package. */
export function prepareToLoad(name: string): void {
  beforeLoading(name)
}

/**
 * Loads a package on first use. Unlike `import()`, it is synchronous, opens one file at a time, and tries again after a failure. `toError`
 * converts that failure.
 */
export function lazyPackage<T>(name: string, toError: (error: unknown) => unknown = (error) => error): () => T {
  let loaded: T | undefined
  return () => {
    if (loaded === undefined) {
      prepareToLoad(name)
      try {
        loaded = packageLoader()(name) as T
      } catch (error) {
        throw toError(error)
      }
    }
    return loaded
  }
}
