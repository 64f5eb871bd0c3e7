import type { TopicDeletion } from '../../../src/admin/http/api/topic-changes.ts'
import { api, apiPath, type Query } from '../../lib/api.ts'
import { bytes, count, duration, plural } from '../../lib/format.ts'
import { href, navigate } from '../../lib/router.ts'
import { Facts } from '../../ui/index.ts'
import { ConfirmLoss } from '../lists/confirm-loss.tsx'
import { known } from '../lists/known.tsx'
import { LossNotice } from '../lists/loss-notice.tsx'
import { AffectedGroups, groupCountText } from './affected-groups.tsx'

export function DeleteTopic({ topic, onClose }: { readonly topic: string; readonly onClose: () => void }) {
  const send = (query: Query) => api<TopicDeletion>('DELETE', apiPath('topics', topic), { query })
  return (
    <ConfirmLoss
      title={`Delete topic ${topic}`}
      confirmLabel="Delete topic"
      danger
      typeToConfirm={topic}
      preview={() => send({ dryRun: 'true' })}
      impact={(it) => (
        <>
          {it.restorableMs === 0 ? (
            <p>
              This deletes all records of the topic. <strong>It cannot be restored</strong>, because the brokers keep no deleted topics.
            </p>
          ) : (
            <p>
              This deletes all records of the topic. You can restore it from <strong>Deleted topics</strong> for {duration(it.restorableMs)}
              , or less if a disk fills up.
            </p>
          )}
          <Facts
            items={[
              ['Partitions', count(it.partitions)],
              ['Records', it.records === null ? 'Unknown' : `Up to ${count(it.records)}`],
              ['Size', it.sizeBytes === null ? 'Unknown' : `${bytes(it.sizeBytes)}, without replication`],
              ...(it.remoteSizeBytes === undefined ? [] : [['Remote size', known(it.remoteSizeBytes, bytes)] as const]),
              ['Groups', groupCountText(it)],
            ]}
          />
          {it.records === null && <LossNotice loss={it.loss} />}
          <AffectedGroups title={`Deletes the committed offsets of ${plural(it.groupCount, 'group')}:`} of={it} />
        </>
      )}
      apply={({ topicId }, bound) => send({ topicId, bound })}
      onDone={() => navigate(href(['topics']))}
      onClose={onClose}
    />
  )
}
