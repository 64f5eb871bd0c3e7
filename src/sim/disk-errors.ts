// The errors that a simulation may inject into a disk. disk-contract.test.ts shows that the real disk reports each under the same name.
import { assert } from '../base/assert.ts'
import { DiskError } from '../base/ports.ts'

/** Errors that any operation can get from a failing, full or misconfigured disk. */
export const failureCodes = [
  'EIO',
  'EROFS',
  'ENXIO',
  'ENODEV',
  'ESTALE',
  'ENOTCONN',
  'EUCLEAN',
  'EBADMSG',
  'ENOSPC',
  'EDQUOT',
  'EACCES',
  'EPERM',
  'EBUSY',
  'ENOMEM',
] as const

/** Errors of the operations that need a descriptor. */
export const descriptorCodes = ['EMFILE', 'ENFILE'] as const

const injectableCodes: ReadonlySet<string> = new Set([...failureCodes, ...descriptorCodes])

export function injectedError(code: string, path: string, action: string): DiskError {
  assert(injectableCodes.has(code), `the real disk is not known to report ${code}`)
  return new DiskError(code, path, action)
}
