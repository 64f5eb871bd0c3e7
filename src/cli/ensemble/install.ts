import { readdirSync, statSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { isReachable, unlessMissing } from '../../node/system/files.ts'

/** A local ZooKeeper installation, used to start an ensemble. */
export interface ZooKeeperInstall {
  /** For `java -cp`. */
  readonly classPath: string
}

export interface ZooKeeperSearch {
  /** The ZooKeeper home or jar directory that the user chose. If it is set, no other location is searched. */
  readonly home?: string | undefined
  readonly environment: Readonly<Record<string, string | undefined>>
  /** The default locations, searched when the user chose none. */
  readonly defaultLocations: readonly string[]
}

/** The location of Debian's `zookeeper` package comes first. */
export const defaultLocations = [
  '/usr/share/java',
  '/opt/zookeeper',
  '/usr/local/zookeeper',
  '/usr/share/zookeeper',
  '/opt/homebrew/opt/zookeeper/libexec',
]

/** `zookeeper-3.8.4.jar` sits next to its dependencies. Debian's `zookeeper.jar` lists them in its manifest. */
const versionedJarName = /^zookeeper-(\d+)\.(\d+)[\w.-]*\.jar$/
const debianJarName = 'zookeeper.jar'
/** Older servers do not support persistent watches. */
const oldest = [3, 6] as const
const installJar = 'sudo apt-get install --no-install-recommends zookeeper'
const installJava = 'sudo apt-get install --no-install-recommends default-jre-headless'

/** Finds ZooKeeper and Java. If either is missing, `problem` explains what to do. */
export function findZooKeeper(search: ZooKeeperSearch): ZooKeeperInstall | { readonly problem: string } {
  const found = findJars(search)
  if ('problem' in found || onPath('java', search.environment) !== undefined) return found
  return { problem: `ZooKeeper needs Java, but there is no java on the PATH. Install it (${installJava}).` }
}

/** `findZooKeeper` with this process's environment and the default locations. */
export function findLocalZooKeeper(home?: string): ZooKeeperInstall | { readonly problem: string } {
  return findZooKeeper({ home, environment: process.env, defaultLocations: defaultLocations })
}

function findJars({ home, environment, defaultLocations }: ZooKeeperSearch): ZooKeeperInstall | { readonly problem: string } {
  if (home !== undefined) {
    const classPath = classPathIn(home)
    return classPath === null ? { problem: notFoundMessage(home, 'Choose the directory of a ZooKeeper installation') } : checked(classPath)
  }
  const { ZOOKEEPER_HOME: named } = environment
  if (named !== undefined && named !== '') {
    const classPath = classPathIn(named)
    return classPath === null ? { problem: notFoundMessage(named, 'Correct ZOOKEEPER_HOME, or unset it') } : checked(classPath)
  }
  for (const place of defaultLocations) {
    const classPath = classPathIn(place)
    if (classPath !== null) return checked(classPath)
  }
  return {
    problem: `ZooKeeper was not found on this machine. Install it (${installJar}), or set its directory with --zookeeper-home or ZOOKEEPER_HOME.`,
  }
}

function notFoundMessage(directory: string, advice: string): string {
  return `${directory} contains no ZooKeeper: expected zookeeper-3.x.y.jar there, or in its lib or libs subdirectory. ${advice}.`
}

/** Null if there are no ZooKeeper jars. A ZooKeeper distribution keeps them in `lib`, a Kafka 3 distribution in `libs`. */
function classPathIn(home: string): string | null {
  for (const directory of [home, join(home, 'lib'), join(home, 'libs')]) {
    if (!isDirectory(directory)) continue
    const names = readdirSync(directory)
    if (names.includes(debianJarName)) return join(directory, debianJarName)
    if (names.some((name) => versionedJarName.test(name))) return join(directory, '*')
  }
  return null
}

function checked(classPath: string): ZooKeeperInstall | { readonly problem: string } {
  if (!classPath.endsWith('*')) return { classPath }
  const directory = classPath.slice(0, -2)
  const name = readdirSync(directory).find((it) => versionedJarName.test(it)) ?? ''
  const [, major = 0, minor = 0] = (versionedJarName.exec(name) ?? []).map(Number)
  if (major > oldest[0] || (major === oldest[0] && minor >= oldest[1])) return { classPath }
  return { problem: `${join(directory, name)} is too old: ZooKeeper ${oldest.join('.')} or later is required.` }
}

function isDirectory(path: string): boolean {
  return unlessMissing(() => statSync(path))?.isDirectory() ?? false
}

/** The path of a program on the PATH, or undefined. */
export function onPath(name: string, environment: Readonly<Record<string, string | undefined>> = process.env): string | undefined {
  const directories = (environment['PATH'] ?? '').split(delimiter)
  const files = process.platform === 'win32' ? [`${name}.exe`, name] : [name]
  return directories.flatMap((directory) => files.map((file) => join(directory, file))).find((path) => isReachable(path))
}
