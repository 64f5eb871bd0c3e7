import { authorizerConfigOf } from '../../../config/authorizer-configs.ts'
import type { ServerConfig } from '../../../config/server-config.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { partKeys } from '../../../metadata/queue-parts.ts'
import { decodeRecord, recordTypeOf } from '../../../metadata/record-frame.ts'
import type { MetadataRecord, RecordType } from '../../../metadata/record-types.ts'
import { Authorizer } from '../../security/acls/authorizer.ts'
import { QueueRights } from '../../security/acls/queue-rights.ts'

const relevantTypes: ReadonlySet<RecordType | undefined> = new Set<RecordType>([
  'accessControlEntry',
  'removeAccessControlEntry',
  'beginTransaction',
  'endTransaction',
  'abortTransaction',
])

/** Null without `authorizer.class.name`. */
export function aclLoaderFor({ staticConfig }: ServerConfig, image: () => ClusterImage): AclLoader | null {
  const config = authorizerConfigOf(staticConfig)
  return config === null ? null : new AclLoader(new Authorizer(config, new QueueRights(image, staticConfig)))
}

/** Fetch sessions and regex subscriptions keep decisions. They notice created and deleted topics themselves. */
function mayChangeQueueRights(record: MetadataRecord): boolean {
  return record.type === 'config' && partKeys.has(record.message.name)
}

/**
 * Applies committed metadata to an authorizer (Kafka's AclPublisher). It does not read ACLs from the image, because a controller's image holds
 * uncommitted records and parts of large batches: half of a batch that deletes a DENY and an ALLOW could allow what neither state allows.
 */
export class AclLoader {
  readonly authorizer: Authorizer
  /** The ACL records of the open metadata transaction; null outside of one. */
  private transaction: MetadataRecord[] | null = null

  constructor(authorizer: Authorizer) {
    this.authorizer = authorizer
  }

  /** Applies one whole batch. */
  apply(records: Iterable<MetadataRecord>): void {
    for (const record of records) if (relevantTypes.has(record.type) || mayChangeQueueRights(record)) this.applyOne(record)
  }

  /** Like `apply`, but decodes only the records that concern ACLs. */
  applyEncoded(values: Iterable<Buffer>): void {
    for (const value of values) if (relevantTypes.has(recordTypeOf(value))) this.applyOne(decodeRecord(value))
  }

  loadSnapshot(batches: Iterable<readonly Buffer[]>): void {
    this.transaction = null
    this.authorizer.clear()
    for (const values of batches) this.applyEncoded(values)
  }

  private applyOne(record: MetadataRecord): void {
    const { transaction } = this
    if (record.type === 'beginTransaction') this.transaction = []
    else if (record.type === 'endTransaction' || record.type === 'abortTransaction') {
      this.transaction = null
      if (record.type === 'endTransaction') this.apply(transaction ?? [])
    } else if (transaction !== null) transaction.push(record)
    else if (record.type === 'accessControlEntry') this.authorizer.add(record.message)
    else if (record.type === 'removeAccessControlEntry') this.authorizer.remove(record.message.id)
    else this.authorizer.onQueuesChanged()
  }
}
