// The releases in /opt/odradek, and the link `current` to one of them.
import { execFileSync } from 'node:child_process'
import { lstatSync, readdirSync, readlinkSync, realpathSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { makeDirectories, pathExists, removeFile, removeTree, unlessMissing } from '../../../../node/system/files.ts'
import { syncDirectory } from '../../files.ts'
import { runTool } from '../../service.ts'
import { compress, programPath, releaseIn, stagedMarker, unpack } from '../archive.ts'
import type { Archive, Release } from '../host.ts'
import { cachedReleaseIn } from './digest-cache.ts'

/** A release is addressed by its target, which is the text of a link to it. */
export class Releases {
  readonly link: string
  private readonly directory: string
  private readonly cacheDirectory: string
  /** Holds a release while it is unpacked or deleted, so that every other one is complete. */
  private readonly scratch: string
  private readonly known = new Map<string, Release>()
  /** The session may still switch to these. */
  private readonly wanted = new Set<string>()

  constructor(directory: string, cacheDirectory: string) {
    this.cacheDirectory = cacheDirectory
    this.directory = directory
    this.link = join(directory, 'current')
    this.scratch = join(directory, '.incomplete-apply')
  }

  current(): string | null {
    return unlessMissing(() => lstatSync(this.link)) === null ? null : readlinkSync(this.link)
  }

  pathOf(target: string, file = ''): string {
    return resolve(this.directory, target, file)
  }

  at(target: string | null): Release | null {
    if (target === null || !pathExists(this.pathOf(target, programPath))) return null
    const release = this.known.getOrInsertComputed(target, () => cachedReleaseIn(realpathSync(this.pathOf(target)), this.cacheDirectory))
    return release
  }

  has(digest: string): boolean {
    return this.targets().some((it) => this.at(it)?.digest === digest)
  }

  targetOf({ name, digest }: Release): string {
    const target = this.targets().find((it) => this.at(it)?.digest === digest)
    if (target === undefined) throw new Error(`${this.directory} lacks the release ${name}. Pass its archive with --archive.`)
    this.wanted.add(target)
    return target
  }

  stage(archive: Archive): string {
    const { name, digest, bytes } = archive
    if (this.has(digest)) return this.targetOf(archive)
    this.clearScratch()
    try {
      makeDirectories(this.scratch)
      const unpacked = unpack(bytes, `${name} in ${this.directory}`, this.scratch)
      if (releaseIn(unpacked).digest !== digest) throw new Error(`${name} has other files here than on your machine.`)
      // An archive that was packed under a strict umask would be unreadable for the service user.
      runTool('chmod', '-R', 'go+rX', unpacked)
      runTool(join(unpacked, programPath), '--version')
      writeFileSync(join(unpacked, stagedMarker), '')
      runTool('sync', '-f', unpacked)
      let target = name
      for (let copy = 2; pathExists(this.pathOf(target)); copy++) target = `${name}+${copy}`
      renameSync(unpacked, this.pathOf(target))
      syncDirectory(this.directory)
      this.known.set(target, { name, digest })
    } finally {
      this.clearScratch()
    }
    return this.targetOf(archive)
  }

  select(target: string | null): void {
    if (target === this.current()) return
    if (target === null) removeFile(this.link)
    else {
      this.clearScratch()
      symlinkSync(target, this.scratch)
      renameSync(this.scratch, this.link)
    }
    syncDirectory(this.directory)
  }

  prune(previous: string | null): void {
    const kept = [previous, this.current(), ...this.wanted].flatMap((it) => (it === null ? [] : this.pathOf(it)))
    this.clearScratch()
    for (const path of this.targets().map((it) => this.pathOf(it))) {
      if (kept.includes(path) || !pathExists(join(path, stagedMarker))) continue
      renameSync(path, this.scratch)
      this.clearScratch()
    }
  }

  pack(release: Release): Archive {
    const path = realpathSync(this.pathOf(this.targetOf(release)))
    const words = ['-cf', '-', '--exclude=*.code-cache', `--exclude=${stagedMarker}`, '-C', dirname(path), '--', basename(path)]
    return { ...release, bytes: compress(execFileSync('tar', words, { maxBuffer: Infinity })) }
  }

  private targets(): readonly string[] {
    const entries = pathExists(this.directory) ? readdirSync(this.directory, { withFileTypes: true }) : []
    const names = entries.filter((it) => it.isDirectory() && !it.name.startsWith('.')).map((it) => it.name)
    return [...new Set([this.current(), ...names])].filter((it) => it !== null)
  }

  private clearScratch(): void {
    removeTree(this.scratch)
  }
}
