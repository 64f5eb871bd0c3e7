import type { TopicDeletion } from '../../../src/admin/http/api/topic-changes.ts'
import { api, apiPath } from '../../lib/api.ts'
import { bytes, count, plural } from '../../lib/format.ts'
import { href, navigate } from '../../lib/router.ts'
import { ConfirmDialog, Facts, Notice, Text } from '../../ui/index.ts'
import { known } from '../lists/known.tsx'

export function DeleteTopic({ topic, onClose }: { readonly topic: string; readonly onClose: () => void }) {
  const send = (query: Record<string, string>) => api<TopicDeletion>('DELETE', apiPath('topics', topic), { query })
  return (
    <ConfirmDialog
      title={`Delete topic ${topic}`}
      confirmLabel="Delete topic"
      danger
      typeToConfirm={topic}
      preview={() => send({ dryRun: 'true' })}
      impact={(it) => (
        <>
          <p>
            This deletes all records of the topic. <code>odradek topic restore</code> can undo it only while the brokers keep the files.
          </p>
          <Facts
            items={[
              ['Partitions', count(it.partitions)],
              ['Records', it.records === null ? 'Unknown' : `Up to ${count(it.records)}`],
              ['Size', it.sizeBytes === null ? 'Unknown' : `${bytes(it.sizeBytes)}, without replication`],
              ...(it.remoteSizeBytes === undefined ? [] : [['Remote size', known(it.remoteSizeBytes, bytes)] as const]),
              ['Groups', count(it.groupCount)],
            ]}
          />
          {it.groupCount > 0 && (
            <Notice tone="warn" title={`Deletes the committed offsets of ${plural(it.groupCount, 'group')}:`}>
              <Text value={it.groups.map(({ groupId, state }) => `${groupId} (${state})`).join(', ')} />
              {it.groupCount > it.groups.length && ` and ${count(it.groupCount - it.groups.length)} more`}
            </Notice>
          )}
          {it.unavailableBrokers.length > 0 && (
            <Notice tone="warn">More groups may read this topic: no response from broker {it.unavailableBrokers.join(', ')}.</Notice>
          )}
        </>
      )}
      apply={({ topicId }) => send({ topicId })}
      onDone={() => navigate(href(['topics']))}
      onClose={onClose}
    />
  )
}
