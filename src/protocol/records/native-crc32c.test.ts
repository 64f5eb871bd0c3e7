import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Checksum, type Host, loadNativeCrc32c, thisHost } from './native-crc32c.ts'

const sse42 = '@node-rs/crc32-sse42'
const [fromPackage, builtIn] = [() => 1, () => 2]
const cpuWith = (flags: string) => () => `processor\t: 0\nflags\t\t: fpu sse sse2 pni ${flags} lahf_lm\nbugs\t\t:\n`
const mapsWith = (path: string) => () => `7f10a000-7f10b000 r-xp 00026000 fe:00 1835 ${path}\n`
const missing = (): never => {
  throw new Error('ENOENT')
}

/** The packages whose loading is attempted, and the chosen function. */
function attempts(overrides: Partial<Host>, installed = [sse42]): { names: string[]; found: Checksum | null } {
  const names: string[] = []
  const found = loadNativeCrc32c({
    cpuInfo: cpuWith('ssse3 sse4_1 sse4_2'),
    memoryMaps: mapsWith('/usr/lib/x86_64-linux-gnu/libc.so.6'),
    load(name) {
      names.push(name)
      return installed.includes(name) ? { crc32c: fromPackage } : missing()
    },
    builtIn,
    ...overrides,
  })
  return { names, found }
}

test('a host with SSE4.2 and glibc loads only the SSE4.2 binary', () => {
  for (const host of [{}, { memoryMaps: mapsWith('/usr/lib64/libc-2.28.so') }])
    assert.deepEqual(attempts(host), { names: [sse42], found: fromPackage })
})

test('no other host loads the SSE4.2 binary, even if it is installed', () => {
  const hosts: Record<string, Partial<Host>> = {
    'an old CPU': { cpuInfo: cpuWith('ssse3 sse4_1 sse4a') },
    arm64: { cpuInfo: () => 'processor\t: 0\nFeatures\t: fp asimd crc32\n' },
    musl: { memoryMaps: mapsWith('/lib/ld-musl-x86_64.so.1') },
    'no /proc/cpuinfo': { cpuInfo: missing },
    'no /proc/self/maps': { memoryMaps: missing },
  }
  for (const [name, host] of Object.entries(hosts)) assert.deepEqual(attempts(host), { names: [], found: builtIn }, name)
})

test("a missing binary falls back to Node's function, and then to JavaScript", () => {
  assert.deepEqual(attempts({}, []), { names: [sse42], found: builtIn })
  assert.deepEqual(attempts({ builtIn: null }, []), { names: [sse42], found: null })
})

test("Node's function computes CRC-32C, and continues from a seed", () => {
  assert.equal(thisHost.builtIn?.(Buffer.from('6789'), thisHost.builtIn(Buffer.from('12345'), 0)), 0xe3069283)
})
