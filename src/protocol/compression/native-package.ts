import { lazyPackage } from '../../base/lazy-package.ts'
import { messageOf } from '../../base/log-text.ts'
import { CodecUnavailableError } from './outcomes.ts'

/** Loads a native package on first use, because most brokers never see every codec. */
export function nativePackage<T>(name: string): () => T {
  return lazyPackage(name, (error) => new CodecUnavailableError(`the package ${name} cannot be loaded here: ${messageOf(error)}`))
}
