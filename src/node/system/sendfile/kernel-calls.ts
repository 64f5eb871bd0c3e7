// Linux's sendfile, send and cachestat, through node:ffi.
import { readFileSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { withoutWarnings } from '../process-warnings.ts'

/** The same on x86-64 and AArch64. libc has no function for it. */
const cachestatNumber = 451n
/** MSG_MORE and MSG_NOSIGNAL. */
const sendFlags = 0x8000 | 0x4000
const probeTimeoutMs = 10_000
const signatures = {
  sendfile: { arguments: ['i32', 'i32', 'pointer', 'u64'], return: 'i64' },
  send: { arguments: ['i32', 'pointer', 'u64', 'i32'], return: 'i64' },
  syscall: { arguments: ['i64', 'i64', 'pointer', 'pointer', 'i64'], return: 'i64' },
  getpagesize: { arguments: [], return: 'i32' },
}
/** musl also answers to this name. */
const libc = 'libc.so.6'

interface Library {
  readonly functions: {
    sendfile(socket: number, file: number, position: BigInt64Array, length: bigint): bigint
    send(socket: number, bytes: Buffer, length: bigint, flags: number): bigint
    syscall(call: bigint, file: bigint, range: BigUint64Array, counts: BigUint64Array, flags: bigint): bigint
    getpagesize(): number
  }
}

export interface KernelCalls {
  /** False also if the kernel or the file system cannot tell. */
  isCached(file: number, position: number, length: number): boolean
  /** The number of bytes that the socket took. 0 if it is full, or after an error. */
  sendfile(socket: number, file: number, position: number, length: number): number
  /** Like `sendfile`, but the kernel holds the bytes back for up to 200 ms, so that they share a packet with the next ones. */
  sendMore(socket: number, bytes: Buffer): number
}

/** Loads nothing. */
export function mayHaveKernelCalls(): boolean {
  return process.platform === 'linux' && ['x64', 'arm64'].includes(process.arch) && isBuiltin('node:ffi')
}

/** Null if the calls are unavailable, for example under Node's permission model. node:ffi is experimental, so any error means that. */
export async function loadKernelCalls(): Promise<KernelCalls | null> {
  try {
    return (await survivesCalls()) ? callsOf(withoutWarnings(openLibc)) : null
  } catch {
    return null
  }
}

/** A seccomp filter may kill a process for a system call that it does not list, so a child process tries them first. */
async function survivesCalls(): Promise<boolean> {
  if (/^Seccomp:\s+0$/m.test(readFileSync('/proc/self/status', 'latin1'))) return true
  const script = `
    const { functions } = process.getBuiltinModule('node:ffi').dlopen('${libc}', ${JSON.stringify(signatures)})
    functions.syscall(${cachestatNumber}n, -1n, 0n, 0n, 0n)
    functions.send(-1, 0n, 0n, 0)
    functions.sendfile(-1, -1, 0n, 0n)`
  const options = { timeout: probeTimeoutMs, env: { ...process.env, NODE_OPTIONS: '' } }
  const { execFile } = process.getBuiltinModule('node:child_process')
  return new Promise((resolve) => execFile(process.execPath, ['--eval', script], options, (error) => resolve(error === null)))
}

function openLibc(): Library {
  const ffi = process.getBuiltinModule('node:ffi') as { dlopen(name: string, functions: typeof signatures): Library }
  return ffi.dlopen(libc, signatures)
}

function callsOf(library: Library): KernelCalls {
  const pageBytes = library.functions.getpagesize()
  const range = new BigUint64Array(2)
  /** `struct cachestat`, which starts with the number of cached pages. */
  const counts = new BigUint64Array(5)
  const start = new BigInt64Array(1)
  const calls: KernelCalls = {
    isCached(file, position, length) {
      range[0] = BigInt(position)
      range[1] = BigInt(length)
      const pages = Math.ceil((position + length) / pageBytes) - Math.floor(position / pageBytes)
      return library.functions.syscall(cachestatNumber, BigInt(file), range, counts, 0n) === 0n && Number(counts[0]) === pages
    },
    sendfile(socket, file, position, length) {
      start[0] = BigInt(position)
      return Math.max(0, Number(library.functions.sendfile(socket, file, start, BigInt(length))))
    },
    sendMore: (socket, bytes) => Math.max(0, Number(library.functions.send(socket, bytes, BigInt(bytes.length), sendFlags))),
  }
  // If node:ffi rejects these argument types, it must do so now and not during a response.
  calls.isCached(-1, 0, 1)
  calls.sendfile(-1, -1, 0, 0)
  calls.sendMore(-1, Buffer.alloc(1))
  return calls
}
