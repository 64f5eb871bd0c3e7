// Chooses the native implementation of CRC-32C (decision 0009).
import { closeSync, openSync, readFileSync, readSync } from 'node:fs'
import zlib from 'node:zlib'
import { packageLoader } from '../../base/lazy-package.ts'

export type Checksum = (bytes: Buffer, seed: number) => number

export interface Host {
  /** The start of /proc/cpuinfo. Throws if the file is unavailable. */
  cpuInfo(): string
  /** The content of /proc/self/maps. Throws if the file is unavailable. */
  memoryMaps(): string
  load(packageName: string): unknown
  /** The function of `node:zlib`, which Bun and Deno lack. */
  readonly builtIn: Checksum | null
}

/**
 * An alias of the last Linux x64 binary of `@node-rs/crc32` that was compiled for SSE4.2, which is four times as fast as Node's function. On
 * a CPU without SSE4.2, such as QEMU's default model, loading it can kill the process with SIGILL.
 */
const sse42Package = '@node-rs/crc32-sse42'
/** Covers the first CPU's flags. The kernel generates the file as it is read, which is slow with many CPUs. */
const cpuInfoBytes = 4096

export const thisHost: Host = {
  cpuInfo() {
    const bytes = Buffer.alloc(cpuInfoBytes)
    const fd = openSync('/proc/cpuinfo', 'r')
    try {
      return bytes.toString('latin1', 0, readSync(fd, bytes))
    } finally {
      closeSync(fd)
    }
  },
  memoryMaps: () => readFileSync('/proc/self/maps', 'latin1'),
  load: (packageName) => packageLoader(packageName)(packageName) as unknown,
  builtIn: (zlib as { readonly crc32c?: Checksum }).crc32c ?? null,
}

/** Returns the fastest implementation that is safe on the host and loads, or null if there is none. */
export function loadNativeCrc32c(host: Host): Checksum | null {
  if (!hasSse42AndGlibc(host)) return host.builtIn
  try {
    return (host.load(sse42Package) as { readonly crc32c: Checksum }).crc32c
  } catch {
    // The binary is an optional dependency, so it may be missing.
    return host.builtIn
  }
}

/** The release archive has the glibc binary on musl systems too, so its presence proves nothing. */
function hasSse42AndGlibc(host: Host): boolean {
  try {
    return /^flags\s*:.* sse4_2\b/m.test(host.cpuInfo()) && /\/libc(\.so\.6|-2\.\d+\.so)\b/.test(host.memoryMaps())
  } catch {
    return false
  }
}
