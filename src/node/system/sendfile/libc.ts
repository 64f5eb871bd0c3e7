// Opens libc through node:ffi, and finds the system calls that this process may use.
import { readFileSync } from 'node:fs'

/** The same on x86-64 and AArch64. libc has no function for it. */
export const cachestatNumber = 451n
const probeTimeoutMs = 10_000
/** Addresses of mappings are integers, because JavaScript never reads them. */
const signatures = {
  sendfile: { arguments: ['i32', 'i32', 'pointer', 'u64'], return: 'i64' },
  send: { arguments: ['i32', 'pointer', 'u64', 'i32'], return: 'i64' },
  syscall: { arguments: ['i64', 'i64', 'pointer', 'pointer', 'i64'], return: 'i64' },
  mmap: { arguments: ['i64', 'u64', 'i32', 'i32', 'i32', 'i64'], return: 'i64' },
  mincore: { arguments: ['i64', 'u64', 'pointer'], return: 'i32' },
  munmap: { arguments: ['i64', 'u64'], return: 'i32' },
  getpagesize: { arguments: [], return: 'i32' },
} as const
/** musl also answers to this name. */
const libcName = 'libc.so.6'

export interface Libc {
  readonly functions: {
    sendfile(socket: number, file: number, position: BigInt64Array, length: bigint): bigint
    send(socket: number, bytes: Buffer, length: bigint, flags: number): bigint
    syscall(call: bigint, file: bigint, range: BigUint64Array, counts: BigUint64Array, flags: bigint): bigint
    mmap(address: bigint, length: bigint, protection: number, flags: number, file: number, position: bigint): bigint
    mincore(address: bigint, length: bigint, pages: Uint8Array): number
    munmap(address: bigint, length: bigint): number
    getpagesize(): number
  }
}

/** A system call that reports which pages of a file are cached. */
export type ResidencyCall = 'cachestat' | 'mincore'

const trialCalls: Record<ResidencyCall, string> = {
  cachestat: `functions.syscall(${cachestatNumber}n, -1n, 0n, 0n, 0n)`,
  mincore: 'functions.mincore(0n, 0n, 0n)',
}

export function openLibc(): Libc {
  return process.getBuiltinModule('node:ffi').dlopen(libcName, signatures)
}

/** A seccomp filter may kill a process for a system call that it does not list, so a child process tries them first. They may still fail. */
export async function survivableCalls(): Promise<readonly ResidencyCall[]> {
  const both = ['cachestat', 'mincore'] as const
  if (/^Seccomp:\s+0$/m.test(readFileSync('/proc/self/status', 'latin1'))) return both
  for (const calls of [both, ['mincore'], ['cachestat']] as const) if (await survives(calls)) return calls
  return []
}

function survives(calls: readonly ResidencyCall[]): Promise<boolean> {
  const script = `
    const { functions } = process.getBuiltinModule('node:ffi').dlopen('${libcName}', ${JSON.stringify(signatures)})
    ${calls.map((it) => trialCalls[it]).join('\n')}
    functions.send(-1, 0n, 0n, 0)
    functions.sendfile(-1, -1, 0n, 0n)`
  const options = { timeout: probeTimeoutMs, env: { ...process.env, NODE_OPTIONS: '' } }
  const { execFile } = process.getBuiltinModule('node:child_process')
  return new Promise((resolve) => execFile(process.execPath, ['--eval', script], options, (error) => resolve(error === null)))
}
