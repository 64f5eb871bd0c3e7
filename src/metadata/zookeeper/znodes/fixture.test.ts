import assert from 'node:assert/strict'
import { parentOf } from '../../../base/parent-path.ts'
import type { Epoch } from '../../../base/units.ts'
import { ClusterImage } from '../../image.ts'
import { METADATA_VERSION_LATEST } from '../../metadata-version.ts'
import { newRecord } from '../../new-record.ts'
import { encodeRecord } from '../../record-frame.ts'
import type { MetadataRecord } from '../../record-types.ts'
import { ImageInZnodes } from './image-in-znodes.ts'
import { persistentPaths } from './paths.ts'
import { type ZnodeChange, ZnodeTree } from './znode-tree.ts'

/** Applies changes under ZooKeeper's rules, and throws on a change that ZooKeeper would reject. */
export class StrictZnodes {
  readonly texts = new Map<string, string>(persistentPaths.map((path) => [path, '']))

  applyChanges(changes: readonly ZnodeChange[]): void {
    for (const { path, text, previous } of changes) {
      assert.equal(this.texts.get(path) ?? null, previous, `the previous text of ${path}`)
      if (text === null) {
        for (const other of this.texts.keys()) assert.ok(!other.startsWith(`${path}/`), `${path}: not empty`)
        this.texts.delete(path)
      } else {
        const parent = parentOf(path)
        assert.ok(parent === '/' || this.texts.has(parent), `${path}: no parent`)
        assert.match(path, /^(\/[^/]+)+$/)
        this.texts.set(path, text)
      }
    }
  }

  read(): ImageInZnodes {
    return new ImageInZnodes(new ZnodeTree(this.texts))
  }
}

/** A form of the records that can be compared regardless of their order. */
export function canonical(records: Iterable<MetadataRecord>): readonly string[] {
  return [...records]
    .map((record) => (record.type === 'clientQuota' ? sortedEntity(record) : record))
    .map(shown)
    .sort()
}

function shown(record: MetadataRecord): string {
  return `${record.type} ${record.version} ${encodeRecord(record).toString('latin1')}`
}

function sortedEntity(record: Extract<MetadataRecord, { type: 'clientQuota' }>): MetadataRecord {
  const entity = [...record.message.entity].sort((a, b) => (a.entityType < b.entityType ? -1 : 1))
  return { ...record, message: { ...record.message, entity } }
}

/** Applies each batch both to a metadata image and to znodes, so that `check` can compare the two. */
export class ImageAndZnodes {
  readonly image = new ClusterImage()
  readonly znodes = new StrictZnodes()
  private writer = this.znodes.read()
  private open: MetadataRecord[] = []
  changes = 0

  apply(batch: readonly MetadataRecord[], controllerEpoch: Epoch = 1): void {
    for (const record of batch) {
      if (record.type === 'beginTransaction' || this.open.length > 0) this.open.push(record)
      this.image.apply(record)
      if (!this.image.inTransaction) this.open = []
    }
    const changes = this.writer.apply(batch, controllerEpoch)
    this.changes += changes.length
    this.znodes.applyChanges(changes)
  }

  /** Reloads the znodes as a new controller would, compares them with the image, and continues from the reloaded state. */
  check(): void {
    const again = this.znodes.read()
    assert.deepEqual(new Map(again.znodes), this.znodes.texts)
    const pending = this.open.map((it) => `${it.type}`)
    const records = again.toRecords()
    assert.deepEqual(
      records.slice(records.length - pending.length).map((it) => it.type),
      pending,
    )
    if (!this.image.inTransaction) assert.deepEqual(canonical(records), canonical(this.image.toRecords()))
    this.writer = again
  }
}

export function record<K extends MetadataRecord['type']>(type: K, draft: Parameters<typeof newRecord<K>>[2]): MetadataRecord {
  return newRecord(type, METADATA_VERSION_LATEST, draft)
}
