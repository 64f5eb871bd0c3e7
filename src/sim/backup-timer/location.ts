// The backup location, its damage, and the rules that can be checked on its files.
import { catalogKey, parseCatalogKey, runOfObject } from '../../admin/backup/keys.ts'
import { type BackupObject, decodeManifest, encodeManifest, type Manifest, objectsOf } from '../../admin/backup/manifest.ts'
import { RecordCipher } from '../../admin/backup/record-cipher.ts'
import { isWorse } from '../../admin/backup/series.ts'
import type { VerifyReport } from '../../admin/backup/verify.ts'
import { assert } from '../../base/assert.ts'
import { sum } from '../../base/lists.ts'
import type { StoreProblem } from '../../base/object-store.ts'
import type { Timestamp } from '../../base/units.ts'
import { MemoryBucket } from '../tiered-storage/memory-bucket.ts'
import { checkRule } from '../violation.ts'
import { valuePrefix } from './application.ts'
import type { TimerContext } from './context.ts'

export interface WrittenBackup extends Manifest {
  /** The true time. */
  readonly writtenAt: Timestamp
}

export class Location {
  readonly bucket: MemoryBucket
  /** Oldest first. Includes the removed backups. */
  readonly written: WrittenBackup[] = []
  private readonly context: TimerContext
  /** The listed backups by id, in the order in which they were written. */
  private readonly manifests = new Map<string, Manifest>()
  private readonly damaged: BackupObject[] = []
  private readonly readProblems = new Map<string, StoreProblem>()
  /** The keys that `verify` has reported. */
  private readonly reported = new Set<string>()

  constructor(context: TimerContext) {
    this.context = context
    this.bucket = new MemoryBucket(context.clock)
    this.bucket.pageObjectsMax = context.prng.pick([5, 1_000])
    this.bucket.onChange = (key, bytes) => this.onChange(key, bytes)
    this.bucket.fault = ({ operation, key }) => {
      const problem = operation === 'get' ? this.readProblems.get(key) : undefined
      return { delayMs: context.prng.between(1, 6), ...(problem && { problem }) }
    }
  }

  /** Damages an object of the last backup. */
  damage(): void {
    const { prng, eventLog } = this.context
    const object = prng.pick([...objectsOf([...this.manifests.values()].at(-1)?.topics ?? [])])
    const { key, pack, sizeBytes } = object
    const kind = prng.pick(['corrupted', 'corrupted', 'removed', 'unavailable', 'archived'] as const)
    const stored = this.bucket.objects.get(key)
    assert(stored !== undefined, 'the last backup is whole')
    eventLog.record('fault', `${key} is ${kind}`)
    this.damaged.push(object)
    if (kind === 'unavailable' || kind === 'archived') this.readProblems.set(key, kind)
    else this.bucket.damage(key, kind, ((pack?.start ?? 0) + prng.below(sizeBytes) + 0.5) / stored.bytes.length)
  }

  /** B-10. @throws Violation */
  onVerified({ damaged, unreadable }: VerifyReport): void {
    const [wrong] = [...unreadable, ...damaged.filter((it) => !this.isDamaged(it.key))]
    checkRule(wrong === undefined, 'B-6', () => `a backup is not whole: ${wrong?.message}`)
    const used = [...this.manifests.values()].flatMap((it) => [...objectsOf(it.topics)])
    for (const { key, sha256 } of this.damaged) {
      const isUsed = used.some((it) => it.key === key && it.sha256 === sha256)
      checkRule(!isUsed || damaged.some((it) => it.key === key), 'B-10', () => `verify does not report ${key}`)
    }
    for (const { key } of damaged) this.reported.add(key)
    if (damaged.length > 0) this.context.count('reports of damage')
  }

  /** B-9. Returns its id. @throws Violation */
  requireLastGood(isRecent: (manifest: Manifest) => boolean): string {
    const isWhole = ({ topics, omissions }: Manifest) =>
      omissions.length === 0 && [...objectsOf(topics)].every(({ key }) => this.bucket.objects.has(key) || this.isDamaged(key))
    const good = [...this.manifests.values()].findLast((it) => isRecent(it) && isWhole(it) && !isWorse(it))
    checkRule(good !== undefined, 'B-9', () => `prune has removed the last good backup, and left ${[...this.manifests.keys()].join(', ')}`)
    return good.id
  }

  /** B-16. The last backup must continue the newest listed copy of a topic with one partition. @throws Violation */
  checkContinued(name: string): void {
    const copies = [...this.manifests.values()].flatMap(({ topics }) => topics.filter((it) => it.name === name))
    if (copies.length < 2) return
    const [earlier, later] = copies.slice(-2).map((it) => it.partitions[0]?.continuation?.origin?.at)
    checkRule(earlier !== undefined && earlier === later, 'B-16', () => `the run has copied ${name} again from its start`)
    this.context.count('continued copies of excluded topics')
  }

  /** Removes the fields about earlier topics and drops from the plain manifests, as if release 0.6.0 had written them. */
  removeNewFields(): void {
    for (const manifest of this.manifests.values()) {
      const key = catalogKey(manifest.id, 'manifest')
      const stored = this.bucket.objects.get(key)
      if (stored === undefined || manifest.encryption !== undefined) continue
      const topics = manifest.topics.map(({ name, topicId, replicationFactor, configs, inherited, partitions }) => ({
        name,
        topicId,
        replicationFactor,
        configs,
        inherited,
        partitions,
      }))
      this.bucket.objects.set(key, { ...stored, bytes: encodeManifest({ ...manifest, topics, formerTopics: undefined, drops: undefined }) })
    }
  }

  isListed({ id }: Manifest): boolean {
    return this.manifests.has(id)
  }

  hasDamage({ topics }: Manifest): boolean {
    return [...objectsOf(topics)].some((it) => this.isDamaged(it.key))
  }

  /** False if the run was killed after it had written its manifest. */
  hasEnded({ id }: Manifest): boolean {
    return !this.bucket.objects.has(catalogKey(id, 'reused'))
  }

  private isDamaged(key: string): boolean {
    return this.damaged.some((it) => it.key === key)
  }

  private onChange(key: string, bytes: Buffer | null): void {
    const isExposed = this.context.options.passphrase !== undefined && bytes?.includes(valuePrefix) === true
    checkRule(!isExposed, 'B-12', () => `${key} has a record in plain text`)
    const file = parseCatalogKey(key)
    if (file?.kind !== 'manifest') return
    if (bytes === null) this.manifests.delete(file.id)
    else this.onManifest(decodeManifest(bytes, file.id, key, { open: (it) => RecordCipher.open(this.context.options.passphrase, it) }))
  }

  private onManifest(manifest: Manifest): void {
    const { id, topics } = manifest
    for (const { key } of objectsOf(topics))
      checkRule(!this.reported.has(key), 'B-10', () => `backup ${id} uses ${key}, which verify has reported`)
    const ownBytes = sum(objectsOf(topics), (it) => (runOfObject(it.key) === id ? it.sizeBytes : 0))
    if (ownBytes > 2 * manifest.copiedBytes) this.context.count('backups with merges')
    this.manifests.set(id, manifest)
    this.written.push({ ...manifest, writtenAt: this.context.clock.wall() })
  }
}
