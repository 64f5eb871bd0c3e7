// Calls each operation of a disk once, and reports the outcomes. disk-contract.test.ts compares them between the simulated and the real disk.
import { type Disk, DiskError, type File } from '../base/ports.ts'
import type { DiskCall } from './memory-disk.ts'

/** The result as JSON, or the code of the DiskError. */
export type Outcomes = Record<string, string>

/** Each probe has a directory of its own, with the file `file` and the directory `tree`. `file` is open. */
type Probe = (disk: Disk, at: string, file: File) => unknown

const bytes = (): Buffer => Buffer.from('new')

/** The type makes a new operation of the port need a probe. */
const calls: Record<DiskCall, Probe> = {
  open: (disk, at) => disk.open(`${at}/new`, { create: true }).close(),
  exists: (disk, at) => disk.exists(`${at}/file`),
  list: (disk, at) => disk.list(at),
  isDirectory: (disk, at) => disk.isDirectory(`${at}/tree`),
  sizeOf: (disk, at) => disk.sizeOf(`${at}/file`),
  timesOf: (disk, at) => void disk.timesOf(`${at}/file`),
  setModifiedTime: (disk, at) => disk.setModifiedTime(`${at}/file`, 1_000),
  makeDirectory: (disk, at) => disk.makeDirectory(`${at}/new/new`),
  restrictAccess: (disk, at) => disk.restrictAccess(`${at}/file`),
  rename: (disk, at) => disk.rename(`${at}/file`, `${at}/new`),
  link: (disk, at) => disk.link?.(`${at}/file`, `${at}/new`),
  remove: (disk, at) => disk.remove(`${at}/file`),
  removeTree: (disk, at) => disk.removeTree(`${at}/tree`),
  discardTree: (disk, at) => disk.discardTree(`${at}/tree`),
  readSmall: (disk, at) => disk.readSmall(`${at}/file`).toString(),
  replaceSmall: (disk, at) => disk.replaceSmall(`${at}/file`, bytes()),
  replaceSmallSync: (disk, at) => disk.replaceSmallSync(`${at}/file`, bytes()),
  syncDirectory: (disk, at) => disk.syncDirectory(at),
  syncDirectoryNow: (disk, at) => disk.syncDirectoryNow(at),
  space: (disk, at) => void disk.space(at),
  lock: (disk, at) => disk.lock(`${at}/new`).release(),
  stampOf: (disk, at) => disk.stampOf?.(`${at}/file`) !== '',
  'file.size': (_disk, _at, file) => file.size(),
  'file.write': (_disk, _at, file) => file.write(0, [bytes()]),
  'file.writeAsync': (_disk, _at, file) => file.writeAsync(0, [bytes()]),
  'file.read': (_disk, _at, file) => file.read(0, bytes()),
  'file.readAsync': (_disk, _at, file) => file.readAsync(0, bytes()),
  'file.truncate': (_disk, _at, file) => file.truncate(1),
  'file.sync': (_disk, _at, file) => file.sync(),
  'file.syncNow': (_disk, _at, file) => file.syncNow(),
  'file.close': (_disk, _at, file) => file.close(),
}

const onPaths = (name: string, paths: readonly string[], call: (disk: Disk, path: string, at: string) => unknown) =>
  paths.map((path): [string, Probe] => [`${name} ${path}`, (disk, at) => call(disk, `${at}/${path}`, at)])

const absent = ['new', 'new/new', 'file/new']

/** Calls on a path that is missing, or of the wrong kind. */
const mistakes: Record<string, Probe> = Object.fromEntries([
  ...onPaths('open', [...absent, 'tree'], (disk, path) => disk.open(path, { create: false })),
  ...onPaths('create', ['new/new', 'file/new', 'tree'], (disk, path) => disk.open(path, { create: true })),
  ...onPaths('exists', absent, (disk, path) => disk.exists(path)),
  ...onPaths('isDirectory', [...absent, 'file'], (disk, path) => disk.isDirectory(path)),
  ...onPaths('list', [...absent, 'file'], (disk, path) => disk.list(path)),
  ...onPaths('sizeOf', absent, (disk, path) => disk.sizeOf(path)),
  ...onPaths('timesOf', absent, (disk, path) => disk.timesOf(path)),
  ...onPaths('readSmall', [...absent, 'tree'], (disk, path) => disk.readSmall(path)),
  ...onPaths('makeDirectory', ['file', 'file/new', 'tree'], (disk, path) => disk.makeDirectory(path)),
  ...onPaths('remove', [...absent, 'tree'], (disk, path) => disk.remove(path)),
  ...onPaths('removeTree', [...absent, 'file'], (disk, path) => disk.removeTree(path)),
  ...onPaths('discardTree', [...absent, 'file'], (disk, path) => disk.discardTree(path)),
  ...onPaths('syncDirectory', absent, (disk, path) => disk.syncDirectory(path)),
  ...onPaths('replaceSmall', ['new/new', 'file/new', 'tree'], (disk, path) => disk.replaceSmall(path, bytes())),
  ...onPaths('rename from', ['new', 'tree'], (disk, path, at) => disk.rename(path, `${at}/file`)),
  ...onPaths('rename to', ['tree'], (disk, path, at) => disk.rename(`${at}/file`, path)),
  ...onPaths('link from', absent, (disk, path, at) => disk.link?.(path, `${at}/other`)),
  ...onPaths('link to', ['tree/file', 'new/new'], (disk, path, at) => disk.link?.(`${at}/file`, path)),
  [
    'rename to a full directory',
    (disk, at) => {
      disk.makeDirectory(`${at}/new`)
      disk.rename(`${at}/new`, `${at}/tree`)
    },
  ],
])

export const probes = { calls, mistakes }

/** Every path that the probes of `calls` use once their files are prepared. */
export function probedPaths(root: string): readonly string[] {
  const names = ['', '/file', '/file.tmp', '/file.now.tmp', '/tree', '/tree/file', '/new', '/new/new']
  return Object.keys(calls).flatMap((_, number) => names.map((name) => `${root}/probed/${number}${name}`))
}

/** The files are prepared under another name, so that a fault on `probedPaths` spares the preparation. */
export async function runProbes(disk: Disk, root: string, kind: keyof typeof probes, onPrepared = (): void => {}): Promise<Outcomes> {
  const prepared = Object.entries<Probe>(probes[kind]).map(([name, probe], number) => {
    const at = `${root}/prepared/${number}`
    disk.makeDirectory(`${at}/tree`)
    disk.open(`${at}/tree/file`, { create: true }).close()
    const file = disk.open(`${at}/file`, { create: true })
    file.write(0, [Buffer.from('content')])
    return { name, file, run: () => probe(disk, `${root}/probed/${number}`, file) }
  })
  disk.rename(`${root}/prepared`, `${root}/probed`)
  onPrepared()
  const outcomes: Outcomes = {}
  for (const { name, file, run } of prepared) {
    outcomes[name] = await outcomeOf(run)
    await outcomeOf(() => file.close())
  }
  return outcomes
}

async function outcomeOf(run: () => unknown): Promise<string> {
  try {
    return JSON.stringify((await run()) ?? null)
  } catch (error) {
    if (error instanceof DiskError) return error.code
    throw error
  }
}
