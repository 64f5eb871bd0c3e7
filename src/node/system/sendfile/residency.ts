// Finds out whether a part of a file is in the page cache, without reading it.
import { closeSync, openSync } from 'node:fs'
import { devNull } from 'node:os'
import { cachestatNumber, type Libc, type ResidencyCall } from './libc.ts'

const protRead = 1
const mapShared = 1
const mapFailed = -1n
const mappingBytesMax = 16 * 1024 * 1024
/** No segment has a page here. */
const beyondEndPosition = 2 ** 40

/** False also if the kernel or the file system cannot tell. The file must be open for writing. */
export type IsCached = (file: number, position: number, length: number) => boolean

/** Returns the number of cached pages among `pages`, from page number `first` on. Null after an error. */
type PageCounter = (file: number, first: number, pages: number) => number | null

/** Null if none of `calls` works. */
export function residencyCheck(libc: Libc, calls: readonly ResidencyCall[]): IsCached | null {
  const pageBytes = libc.functions.getpagesize()
  const cachestat = calls.includes('cachestat') ? cachestatCounter(libc, pageBytes) : null
  const mincore = calls.includes('mincore') ? mincoreCounter(libc, pageBytes) : null
  if (cachestat === null && mincore === null) return null
  return (file, position, length) => {
    const first = Math.floor(position / pageBytes)
    const pages = Math.ceil((position + length) / pageBytes) - first
    // cachestat is cheaper, but finds no page on an overlay file system.
    const cached = cachestat?.(file, first, pages) ?? 0
    return (cached > 0 ? cached : mincore?.(file, first, pages)) === pages
  }
}

/** Null before Linux 6.5, and if a seccomp filter refuses the call. */
function cachestatCounter(libc: Libc, pageBytes: number): PageCounter | null {
  const range = new BigUint64Array(2)
  /** `struct cachestat`, which starts with the number of cached pages. */
  const counts = new BigUint64Array(5)
  const count: PageCounter = (file, first, pages) => {
    range[0] = BigInt(first * pageBytes)
    range[1] = BigInt(pages * pageBytes)
    return libc.functions.syscall(cachestatNumber, BigInt(file), range, counts, 0n) === 0n ? Number(counts[0]) : null
  }
  const probe = openSync(devNull, 'r+')
  try {
    return count(probe, 0, 1) === null ? null : count
  } finally {
    closeSync(probe)
  }
}

/** Null if a seccomp filter refuses the call. No page of a mapping is touched, so a truncation cannot cause SIGBUS. */
function mincoreCounter(libc: Libc, pageBytes: number): PageCounter | null {
  const states = new Uint8Array(mappingBytesMax / pageBytes)
  const countMapping: PageCounter = (file, first, pages) => {
    const length = BigInt(pages * pageBytes)
    const address = libc.functions.mmap(0n, length, protRead, mapShared, file, BigInt(first * pageBytes))
    if (address === mapFailed) return null
    const result = libc.functions.mincore(address, length, states)
    libc.functions.munmap(address, length)
    if (result !== 0) return null
    let cached = 0
    for (let page = 0; page < pages; page++) cached += (states[page] ?? 0) & 1
    return cached
  }
  if (libc.functions.mincore(0n, 0n, states) !== 0) return null
  return (file, first, pages) => {
    // A sandbox's kernel may report every page as cached. Linux does so for a file that the process may not write, which can change.
    if (countMapping(file, beyondEndPosition / pageBytes, 1) !== 0) return null
    let total = 0
    for (let done = 0; done < pages; done += states.length) {
      const cached = countMapping(file, first + done, Math.min(pages - done, states.length))
      if (cached === null) return null
      total += cached
    }
    return total
  }
}
