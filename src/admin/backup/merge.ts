// Rewrites small pieces at the end of a run, so that a backup's cost depends on its records and not on the age of its series. Invariants:
//
//   1. A partition keeps the same batches from its log start offset on. Only pieces that match their checksums are rewritten.
//   2. No object is changed or deleted, so earlier backups stay whole. A copy names a new piece only after it is stored, so a checkpoint
//      is valid at any moment.
//   3. Each source is the run's own or is in its .reused file, and each result is the run's own. A concurrent `prune` keeps both, unless
//      it fences the run, which then publishes nothing (run.ts). `prune` deletes a pack only if no piece of it is needed.
//   4. Between two large pieces, the number of pieces is logarithmic in their bytes, and so is the number of merges of one byte.
//   5. A pack or a merged piece with dead bytes is rewritten once it is a day old.
//   6. A damaged source costs a new copy of its partition. Any other failure of the store only leaves the rewrites to the next run.
import { forEachConcurrently } from '../../base/concurrency/for-each-concurrently.ts'
import { sum } from '../../base/lists.ts'
import { messageOf } from '../../base/log-text.ts'
import { StoreError } from '../../base/object-store.ts'
import { batchHeaders } from '../../protocol/records/batch-header.ts'
import type { BackupObject } from './manifest.ts'
import { planRewrites, type Rewrite, sizeOf } from './merge-plan.ts'
import { packed, type PieceContent } from './packs.ts'
import type { PartitionCopy } from './partition-copy.ts'
import { isMissing, isUnreadable } from './repository.ts'
import type { BackupRun } from './run.ts'

const objectsAtOnce = 4
const readsPerObjectAtOnce = 4

export interface MergeOptions {
  /** Waits as the throttle requires. Rejects after an interrupt. */
  pace(bytes: number): Promise<void>
  warn(message: string): void
}

type CopyRewrite = Rewrite<{ readonly copy: PartitionCopy }>

/** The copies must be stored completely. Returns those that were damaged, which are now empty. */
export function mergePieces(run: BackupRun, copies: readonly PartitionCopy[], options: MergeOptions): Promise<PartitionCopy[]> {
  return new Merger(run, options).merge(copies)
}

class Merger {
  private readonly run: BackupRun
  private readonly options: MergeOptions
  private readonly damaged = new Set<PartitionCopy>()
  /** By key. Each read of such an object would use up its retries. */
  private readonly unreadable = new Map<string, StoreError>()
  private readonly failures: unknown[] = []

  constructor(run: BackupRun, options: MergeOptions) {
    this.run = run
    this.options = options
  }

  async merge(copies: readonly PartitionCopy[]): Promise<PartitionCopy[]> {
    const partitions = copies.map((copy) => ({ copy, ...copy.stored }))
    const rewrites = planRewrites(partitions, this.run, new Set(copies.flatMap((it) => this.discardedKeys(it))))
    // Moved pieces have outlived their neighbours, so they get packs of their own, which are likely to last.
    const groups = [...Map.groupBy(rewrites, (it) => it.reason).values()].flatMap((own) => [...packed(own, (it) => sizeOf(it.sources))])
    await forEachConcurrently(groups, objectsAtOnce, async (group) => {
      if (this.failures.length === 0) await this.rewrite(group).catch((error: unknown) => this.failures.push(error))
    })
    for (const copy of this.damaged) copy.restart(copy.logStartOffset)
    for (const error of this.failures) if (!(error instanceof StoreError)) throw error
    if (this.failures.length > 0) this.options.warn(`Cannot merge small objects; the next run tries again. ${messageOf(this.failures[0])}`)
    return [...this.damaged]
  }

  /** The objects of an earlier copy that this run has replaced. They may be damaged, or hold values that compaction has erased. */
  private discardedKeys({ topic: name, topicId, partition, logStartOffset, stored }: PartitionCopy): string[] {
    const earlier = this.run.previous({ name, topicId }, partition)?.objects ?? []
    const last = earlier.at(-1)
    return last === undefined || last.nextOffset <= logStartOffset || stored.objects.includes(last) ? [] : earlier.map((it) => it.key)
  }

  private async rewrite(group: readonly CopyRewrite[]): Promise<void> {
    await this.options.pace(sum(group, (it) => sizeOf(it.sources)))
    const read = new Map<BackupObject, Buffer>()
    const reads = group.flatMap(({ partition: { copy }, sources }) => sources.map((source) => ({ copy, source })))
    await forEachConcurrently(reads, readsPerObjectAtOnce, async ({ copy, source }) => {
      const bytes = this.damaged.has(copy) ? null : await this.read(copy, source)
      if (bytes !== null) read.set(source, bytes)
    })
    const pieces = group.flatMap(({ reason, partition: { copy }, sources }) => {
      if (this.damaged.has(copy)) return []
      const content = liveContent(Buffer.concat(sources.flatMap((it) => read.get(it) ?? [])), sources, copy)
      // The log starts inside the first batch.
      if (reason === 'trim' && content.baseOffset === sources[0]?.baseOffset) return []
      return { ...content, copy, sources }
    })
    if (pieces.length === 0) return
    for (const [{ copy, sources }, object] of await this.run.putPieces(pieces)) copy.replace(sources, object)
  }

  /** Null if the piece is damaged. */
  private async read(copy: PartitionCopy, source: BackupObject): Promise<Buffer | null> {
    const { repository, id } = this.run
    let problem: Error | undefined = this.unreadable.get(source.key)
    try {
      if (problem === undefined) return await repository.readObject(source)
    } catch (error) {
      if (error instanceof StoreError && ['unavailable', 'archived'].includes(error.problem)) {
        // A bad sector looks like an outage, but in an outage this read fails too.
        await repository.readReusedKeys(id)
        this.unreadable.set(source.key, error)
      } else if (!isMissing(error) && !isUnreadable(error)) throw error
      problem = error
    }
    if (!this.damaged.has(copy))
      this.options.warn(
        `${problem.message} Copying ${copy.name} again. "odradek backup verify" shows the earlier backups that are affected.`,
      )
    this.damaged.add(copy)
    return null
  }
}

/** Drops the batches below the log start offset, but never the last one. */
function liveContent(bytes: Buffer, sources: readonly BackupObject[], { logStartOffset }: PartitionCopy): PieceContent {
  let [start, baseOffset] = [0, 0]
  for (const { at, header } of batchHeaders(bytes)) {
    ;[start, baseOffset] = [at, header.baseOffset]
    if (header.lastOffset >= logStartOffset) break
  }
  return { bytes: bytes.subarray(start), baseOffset, nextOffset: sources.at(-1)?.nextOffset ?? baseOffset }
}
