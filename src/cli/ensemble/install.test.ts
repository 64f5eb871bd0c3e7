import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { findZooKeeper, defaultLocations } from './install.ts'

/** Creates a directory with the given empty files, and a PATH that contains a `java`. */
function machine(t: TestContext, files: readonly string[]): { readonly root: string; readonly PATH: string } {
  const root = mkdtempSync(join(tmpdir(), 'odradek-install-'))
  t.after(() => rmSync(root, { recursive: true, force: true }))
  for (const file of [...files, 'bin/java']) {
    mkdirSync(join(root, file, '..'), { recursive: true })
    writeFileSync(join(root, file), '')
  }
  return { root, PATH: join(root, 'bin') }
}

function problemOf(found: ReturnType<typeof findZooKeeper>): string {
  return 'problem' in found ? found.problem : assert.fail('expected a problem, but ZooKeeper was found')
}

test("the class path is Debian's single jar, or all jars of a distribution", (t) => {
  const { root, PATH } = machine(t, [
    'debian/zookeeper.jar',
    'debian/other.jar',
    'apache/lib/zookeeper-3.8.4.jar',
    'kafka/libs/zookeeper-3.8.4.jar',
  ])
  const find = (home: string): unknown => findZooKeeper({ home: join(root, home), environment: { PATH }, defaultLocations: [] })
  assert.deepEqual(find('debian'), { classPath: join(root, 'debian', 'zookeeper.jar') })
  assert.deepEqual(find('apache'), { classPath: join(root, 'apache', 'lib', '*') })
  assert.deepEqual(find('apache/lib'), { classPath: join(root, 'apache', 'lib', '*') })
  assert.deepEqual(find('kafka'), { classPath: join(root, 'kafka', 'libs', '*') })
})

test('--zookeeper-home takes precedence over ZOOKEEPER_HOME, and that over the default locations', (t) => {
  const { root, PATH } = machine(t, ['a/zookeeper.jar', 'b/zookeeper.jar', 'c/zookeeper.jar'])
  const defaultLocations = [join(root, 'nowhere'), join(root, 'c')]
  const environment = { PATH, ZOOKEEPER_HOME: join(root, 'b') }
  const where = (found: ReturnType<typeof findZooKeeper>): string => ('classPath' in found ? found.classPath : found.problem)
  assert.equal(where(findZooKeeper({ home: join(root, 'a'), environment, defaultLocations })), join(root, 'a', 'zookeeper.jar'))
  assert.equal(where(findZooKeeper({ environment, defaultLocations })), join(root, 'b', 'zookeeper.jar'))
  assert.equal(where(findZooKeeper({ environment: { PATH, ZOOKEEPER_HOME: '' }, defaultLocations })), join(root, 'c', 'zookeeper.jar'))
})

test('an explicit directory without ZooKeeper is an error, with no fallback', (t) => {
  const { root, PATH } = machine(t, ['c/zookeeper.jar', 'empty/readme'])
  const defaultLocations = [join(root, 'c')]
  assert.match(
    problemOf(findZooKeeper({ home: join(root, 'empty'), environment: { PATH }, defaultLocations })),
    /empty contains no ZooKeeper.*Choose the directory/,
  )
  assert.match(
    problemOf(findZooKeeper({ environment: { PATH, ZOOKEEPER_HOME: join(root, 'gone') }, defaultLocations })),
    /gone contains no ZooKeeper.*Correct ZOOKEEPER_HOME/,
  )
})

test('a missing or outdated ZooKeeper and a missing java are reported with advice', (t) => {
  const { root, PATH } = machine(t, ['old/lib/zookeeper-3.5.9.jar', 'c/zookeeper.jar', 'four/zookeeper-4.0.0.jar'])
  assert.match(
    problemOf(findZooKeeper({ environment: { PATH }, defaultLocations: [] })),
    /ZooKeeper was not found on this machine\. Install it \(sudo apt-get .* zookeeper\)/,
  )
  assert.match(
    problemOf(findZooKeeper({ home: join(root, 'old'), environment: { PATH }, defaultLocations: [] })),
    /3\.5\.9\.jar is too old: ZooKeeper 3\.6/,
  )
  assert.match(problemOf(findZooKeeper({ home: join(root, 'c'), environment: {}, defaultLocations: [] })), /no java on the PATH/)
  assert.ok('classPath' in findZooKeeper({ home: join(root, 'four'), environment: { PATH }, defaultLocations: [] }))
})

test("Debian's location is searched first", () => {
  assert.equal(defaultLocations[0], '/usr/share/java')
})
