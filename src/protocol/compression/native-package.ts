import { createRequire } from 'node:module'
import { CodecUnavailableError } from './outcomes.ts'

const requireFromHere = createRequire(import.meta.url)

let beforeLoading: (name: string) => void = () => {}

/** `prepare` must make sure that file descriptors are free: Node.js remembers a package.json that it could not open as missing. */
export function beforeLoadingPackages(prepare: (name: string) => void): void {
  beforeLoading = prepare
}

/** Call this before reading any file of a codec's package. */
export function prepareToLoad(name: string): void {
  beforeLoading(name)
}

/** Loads a native package on first use, because most brokers never see every codec. */
export function nativePackage<T>(name: string): () => T {
  let loaded: T | undefined
  return () => {
    if (loaded === undefined) {
      prepareToLoad(name)
      try {
        loaded = requireFromHere(name) as T
      } catch (error) {
        throw new CodecUnavailableError(
          `the package ${name} cannot be loaded here: ${error instanceof Error ? error.message : String(error)}`,
        )
      }
    }
    return loaded
  }
}
