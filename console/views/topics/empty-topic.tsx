import type { TopicEmptying } from '../../../src/admin/http/api/topic-changes.ts'
import { api, apiPath } from '../../lib/api.ts'
import { count } from '../../lib/format.ts'
import { ConfirmDialog, Facts } from '../../ui/index.ts'
import { AffectedGroups } from './affected-groups.tsx'

export function EmptyTopic({ topic, onDone, onClose }: { topic: string; onDone: () => void; onClose: () => void }) {
  const path = apiPath('topics', topic, 'empty')
  return (
    <ConfirmDialog<TopicEmptying>
      title={`Empty topic ${topic}`}
      confirmLabel="Delete the records"
      danger
      typeToConfirm={topic}
      preview={() => api('POST', path, { query: { dryRun: true }, body: {} })}
      impact={(it) => (
        <>
          <p>
            This deletes the records that the topic has now. <strong>They cannot be restored.</strong> The topic keeps its settings, and its
            offsets continue.
          </p>
          <Facts
            items={[
              ['Partitions', count(it.endOffsets.length)],
              ['Records', it.records === 0 ? 'None' : `Up to ${count(it.records)}`],
            ]}
          />
          <AffectedGroups title="These groups lose the records that they have not read:" of={it} />
        </>
      )}
      apply={({ topicId, endOffsets }) => api('POST', path, { body: { topicId, endOffsets } })}
      onDone={onDone}
      onClose={onClose}
    />
  )
}
