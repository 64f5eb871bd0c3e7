// Kafka reads a properties file as ISO-8859-1, and releases up to 0.8.0 read lines that were not UTF-8 in the same way. They may have
// created a directory under another name than the one that the file now gives, and the node would start without its data.
import { readdirSync } from 'node:fs'
import { parse, resolve, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { ConfigProblem, PropertyEntry } from '../config/primitives.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { objectStoreKeys } from '../config/tables/object-store.ts'
import { metaPropertiesName } from './meta-properties-name.ts'
import { isReachable } from './system/files.ts'

interface DataDirectory {
  readonly key: string
  readonly path: string
  readonly holdsData: (path: Buffer) => boolean
}

const nonAscii = /[^\p{ASCII}]+/u
/**
 * Non-ASCII text whose bytes were read as ISO-8859-1 or replaced by U+FFFD. Saving a file as UTF-8 erases its earlier encoding, so the
 * pattern fits any. In GBK, Big5 and Shift JIS, the second byte of a character can be ASCII.
 */
const misreadText = '(?:[\\x80-\\xff\\ufffd][^\\x80-\\xff\\ufffd]?)+'

/** One problem for each configured directory that has no data, while a directory with a misread form of its name has. */
export function misreadDirectories(config: ServerConfig, entries: readonly PropertyEntry[]): ConfigProblem[] {
  const lineOf = (key: string): number | undefined => entries.findLast((it) => it.name === key)?.line
  const directories = dataDirectories(config, lineOf('log.dirs') === undefined ? 'log.dir' : 'log.dirs')
  const isUnused = (path: Buffer): boolean => directories.every((it) => it.path !== String(path))
  return directories.flatMap(({ key, path, holdsData }) => {
    if (!nonAscii.test(path) || holdsData(Buffer.from(path))) return []
    const misread = readingsOf(path).find((it) => isUnused(it) && holdsData(it))
    if (misread === undefined) return []
    const cause = `names '${path}', but the data is in '${String(misread)}': Kafka or an earlier release read the name in another encoding`
    // mv would put one directory into the other.
    const first = isReachable(path) ? `move '${path}' away, ` : ''
    return [{ line: lineOf(key) ?? 0, name: key, message: `${cause}. Stop the node, ${first}and rename '${String(misread)}' to '${path}'` }]
  })
}

function dataDirectories({ logDirs, metadataLogDir, remoteStorage }: ServerConfig, logDirsKey: string): DataDirectory[] {
  const isFormatted = (path: Buffer): boolean => isReachable(childOf(path, Buffer.from(metaPropertiesName)))
  const directories = logDirs.map((it) => ({ key: logDirsKey, path: resolve(it), holdsData: isFormatted }))
  if (!logDirs.includes(metadataLogDir))
    directories.push({ key: 'metadata.log.dir', path: resolve(metadataLogDir), holdsData: isFormatted })
  // Only a file URL can have such characters.
  if (remoteStorage !== null && nonAscii.test(remoteStorage.url)) {
    const path = resolve(fileURLToPath(remoteStorage.url))
    directories.push({ key: objectStoreKeys.url.name, path, holdsData: (it) => namesIn(it).length > 0 })
  }
  return directories
}

/** The paths in which any non-ASCII names have a misread form. They are bytes, because Java writes names in the locale's encoding. */
function readingsOf(path: string): Buffer[] {
  const { root } = parse(path)
  let readings: Buffer[] = [Buffer.from(root)]
  for (const name of path.slice(root.length).split(sep))
    readings = readings.flatMap((parent) => readingsOfName(parent, name).map((it) => childOf(parent, it)))
  return readings
}

function readingsOfName(parent: Buffer, name: string): Buffer[] {
  const bytes = Buffer.from(name)
  if (!nonAscii.test(name)) return [bytes]
  const asciiParts = name.split(nonAscii).map((it) => RegExp.escape(it))
  const pattern = new RegExp(`^${asciiParts.join(misreadText)}$`)
  // Kafka's reading of UTF-8 is known, so it is found even if the parent cannot be listed.
  return [bytes, Buffer.from(bytes.toString('latin1')), ...namesIn(parent).filter((it) => pattern.test(String(it)))]
}

function childOf(parent: Buffer, name: Buffer): Buffer {
  return Buffer.concat([parent, Buffer.from(String(parent).endsWith(sep) ? '' : sep), name])
}

/** Empty if the directory is missing or cannot be read. */
function namesIn(directory: Buffer): Buffer[] {
  try {
    return readdirSync(directory, 'buffer')
  } catch {
    return []
  }
}
