import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Host, loadNativeCrc32c } from './native-crc32c.ts'

const [sse42, portable] = ['@node-rs/crc32-sse42', '@node-rs/crc32']
const cpuWith = (flags: string) => () => `processor\t: 0\nflags\t\t: fpu sse sse2 pni ${flags} lahf_lm\nbugs\t\t:\n`
const mapsWith = (path: string) => () => `7f10a000-7f10b000 r-xp 00026000 fe:00 1835 ${path}\n`
const missing = (): never => {
  throw new Error('ENOENT')
}

/** The packages whose loading is attempted, and whether one was found. */
function attempts(overrides: Partial<Host>, installed = [sse42, portable]): { names: string[]; isNative: boolean } {
  const names: string[] = []
  const found = loadNativeCrc32c({
    cpuInfo: cpuWith('ssse3 sse4_1 sse4_2'),
    memoryMaps: mapsWith('/usr/lib/x86_64-linux-gnu/libc.so.6'),
    load(name) {
      names.push(name)
      return installed.includes(name) ? { crc32c: () => 0 } : missing()
    },
    ...overrides,
  })
  return { names, isNative: found !== null }
}

test('a host with SSE4.2 and glibc loads only the SSE4.2 binary', () => {
  for (const host of [{}, { memoryMaps: mapsWith('/usr/lib64/libc-2.28.so') }])
    assert.deepEqual(attempts(host), { names: [sse42], isNative: true })
})

test('no other host loads the SSE4.2 binary, even if it is installed', () => {
  const hosts: Record<string, Partial<Host>> = {
    'an old CPU': { cpuInfo: cpuWith('ssse3 sse4_1 sse4a') },
    arm64: { cpuInfo: () => 'processor\t: 0\nFeatures\t: fp asimd crc32\n' },
    musl: { memoryMaps: mapsWith('/lib/ld-musl-x86_64.so.1') },
    'no /proc/cpuinfo': { cpuInfo: missing },
    'no /proc/self/maps': { memoryMaps: missing },
  }
  for (const [name, host] of Object.entries(hosts)) assert.deepEqual(attempts(host), { names: [portable], isNative: true }, name)
})

test('a missing binary falls back to the portable package, and then to JavaScript', () => {
  assert.deepEqual(attempts({}, [portable]), { names: [sse42, portable], isNative: true })
  assert.deepEqual(attempts({}, []), { names: [sse42, portable], isNative: false })
})
