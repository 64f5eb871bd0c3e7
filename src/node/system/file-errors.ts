// Names the errors of node:fs.
import { constants } from 'node:os'
import { getSystemErrorMap } from 'node:util'

/** Linux errors that `os.constants.errno` lacks. ext4 and XFS report corrupt metadata with EUCLEAN. */
const linuxErrors = { EUCLEAN: 117, ENOMEDIUM: 123 }

let names: ReadonlyMap<number, string> | undefined

/** By `errno` as Node reports it, which is negative. Where a number has several names, libuv's wins. */
function errorNames(): ReadonlyMap<number, string> {
  const system = Object.entries({ ...constants.errno, ...(process.platform === 'linux' && linuxErrors) })
  return new Map([
    ...system.map(([name, number]) => [-number, name] as const),
    ...Array.from(getSystemErrorMap(), ([number, [name]]) => [number, name] as const),
  ])
}

/**
 * The name of a system error, such as `ENOSPC`, or null for any other error. Use it instead of `error.code`: libuv has no name for some
 * errors, so the code of EDQUOT is "Unknown system error -122".
 */
export function systemCodeOf(error: unknown): string | null {
  if (!(error instanceof Error)) return null
  const { code, errno } = error as NodeJS.ErrnoException
  // Node's own errors report a bug, such as an invalid argument.
  if (typeof code !== 'string' || code.startsWith('ERR_')) return null
  if (errno === undefined) return code
  return (names ??= errorNames()).get(-Math.abs(errno)) ?? `ERRNO_${Math.abs(errno)}`
}

/** Whether the error proves that a path does not exist. With ENOTDIR, one of its parents is a file. */
export function isMissing(error: unknown): boolean {
  const code = systemCodeOf(error)
  return code === 'ENOENT' || code === 'ENOTDIR'
}

/** The message of a failed system call, with the name of its error. Null for any other error. */
export function systemErrorText(error: unknown): string | null {
  const code = systemCodeOf(error)
  if (code === null || !(error instanceof Error && 'syscall' in error)) return null
  return error.message.replace(/^(?:Unknown system error -\d+[:,] )+/, `${code}: `)
}
