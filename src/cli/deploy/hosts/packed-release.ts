// Identifies the release in an archive. Only the administrator's machine loads this file (decision 0187).
import { posix } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { unpackTar } from 'modern-tar'
import * as v from 'valibot'
import { isOldRelease, oldTargetRefusal } from '../../../admin/old-releases.ts'
import { type Support, supportPath } from '../../../admin/release-support.ts'
import { messageOf } from '../../../base/log-text.ts'
import { usageProblem } from '../../../node/exit-codes.ts'
import { type FileContent, isReleased, releaseNameAmong, releaseOf } from './archive.ts'
import type { Archive } from './host.ts'

type Files = ReadonlyMap<string, FileContent>

const manifestPath = 'package.json'
/** By an archive's bytes, so that `readJson` need not decompress it again. */
const supportFiles = new WeakMap<Buffer, Files>()

/** Unpacks nothing: Windows needs a privilege to create the archive's links, and rewrites their targets. @throws StartProblem */
export async function archiveOf(bytes: Buffer, label: string): Promise<Archive> {
  const files = await filesIn(bytes).catch((error: unknown) => {
    throw usageProblem(`Cannot unpack ${label}: ${messageOf(error)}`)
  })
  supportFiles.set(bytes, supportFilesAmong(files))
  const paths = [...files.keys()].map((it) => it.split('/'))
  const name = releaseNameAmong(
    paths.map(([top = '']) => top),
    (path) => files.has(path),
    label,
  )
  const released = paths.flatMap(([top, ...rest]) => (top === name && rest.every(isReleased) ? rest.join('/') : []))
  return { ...releaseOf(name, released, (path) => files.get(`${name}/${path}`) ?? ''), bytes }
}

const supportSchema = v.object({
  features: v.array(v.object({ name: v.string(), min: v.number(), max: v.number() })),
  queueControl: v.number(),
  keys: v.array(v.string()),
})

const manifestSchema = v.object({ version: v.string() })

/** Refuses a release before 0.8.0. An archive can have any name, so its manifest decides. @throws StartProblem */
export async function checkTarget(archive: Archive): Promise<void> {
  const { version } = await readJson(archive, manifestPath, manifestSchema)
  if (isOldRelease(version)) throw usageProblem(oldTargetRefusal(version))
}

/** Includes `checkTarget`. @throws StartProblem */
export async function supportOf(archive: Archive): Promise<Support> {
  await checkTarget(archive)
  return readJson(archive, supportPath, supportSchema)
}

async function readJson<T>({ name, bytes }: Archive, path: string, schema: v.GenericSchema<T>): Promise<T> {
  const content = (supportFiles.get(bytes) ?? supportFilesAmong(await filesIn(bytes))).get(path)
  if (content === undefined) throw usageProblem(`${name} lacks ${path}, so it is not a release of Odradek.`)
  try {
    return v.parse(schema, JSON.parse(Buffer.from(content).toString()))
  } catch (error) {
    throw usageProblem(`Cannot read ${path} of ${name}: ${messageOf(error)}`)
  }
}

/** By their paths within the release. They are copied, because a view would keep all files in memory. */
function supportFilesAmong(files: Files): Files {
  const entries = [...files].map(([path, content]) => [path.slice(path.indexOf('/') + 1), content] as const)
  return new Map(
    entries.filter(([path]) => path === supportPath || path === manifestPath).map(([path, content]) => [path, Buffer.from(content)]),
  )
}

/** Everything but the directories, by path. Rejects if the archive is damaged, or has a special file. */
async function filesIn(bytes: Buffer): Promise<Files> {
  const files = new Map<string, FileContent>()
  for (const { header, data = '' } of await unpackTar(gunzipSync(bytes), { strict: true })) {
    const { type, name, linkname = '' } = header
    const path = posix.normalize(name)
    const hardLinked = type === 'link' ? files.get(posix.normalize(linkname)) : undefined
    if (type === 'file') files.set(path, data)
    else if (type === 'symlink') files.set(path, linkname)
    else if (hardLinked !== undefined) files.set(path, hardLinked)
    else if (type !== 'directory') throw new Error(`${path} is not a file, a directory or a link`)
  }
  return files
}
