import type { Topic } from '../../../src/admin/http/api/topics.ts'
import { bytes, count } from '../../lib/format.ts'
import { Badge, Card, Replicas, Stat, Stats, Table } from '../../ui/index.ts'
import { known, totalOf } from '../lists/known.tsx'

type Partition = Topic['partitions'][number]

const recordsOf = ({ startOffset, endOffset }: Partition) => (startOffset === null || endOffset === null ? null : endOffset - startOffset)
const isUnderReplicated = (it: Partition) => it.leader !== null && it.isr.length < it.replicas.length

function stateOf(partition: Partition) {
  if (partition.leader === null) return <Badge tone="bad">Offline</Badge>
  const isr = `${partition.isr.length} of ${partition.replicas.length}`
  return isUnderReplicated(partition) ? <Badge tone="warn">{isr}</Badge> : <span class="muted nowrap">{isr}</span>
}

export function Partitions({ topic: { partitions } }: { readonly topic: Topic }) {
  const offline = partitions.filter((it) => it.leader === null).length
  const underReplicated = partitions.filter(isUnderReplicated).length
  return (
    <>
      <Stats>
        <Stat label="Records" value={known(totalOf(partitions.map(recordsOf)), count)} hint="At most; counted from offsets" />
        <Stat label="Size" value={known(totalOf(partitions.map((it) => it.sizeBytes)), bytes)} hint="One replica of each partition" />
        <Stat label="Under-replicated" value={count(underReplicated)} {...(underReplicated > 0 && { tone: 'warn' })} />
        <Stat label="Offline" value={count(offline)} {...(offline > 0 && { tone: 'bad' })} />
      </Stats>
      <Card flush>
        <Table
          label="Partitions"
          rows={partitions}
          rowKey={(it) => String(it.partition)}
          columns={[
            { header: 'Partition', cell: (it) => it.partition, sort: (it) => it.partition },
            { header: 'Leader', wide: true, cell: (it) => it.leader ?? 'None', sort: (it) => it.leader ?? -1 },
            { header: 'Replicas', cell: (it) => <Replicas replicas={it.replicas} isr={it.isr} leader={it.leader} /> },
            { header: 'ISR', cell: stateOf, sort: (it) => (it.leader === null ? -1 : it.isr.length) },
            {
              header: 'Start offset',
              numeric: true,
              wide: true,
              cell: (it) => known(it.startOffset, count),
              sort: (it) => it.startOffset ?? -1,
            },
            { header: 'End offset', numeric: true, cell: (it) => known(it.endOffset, count), sort: (it) => it.endOffset ?? -1 },
            { header: 'Size', numeric: true, wide: true, cell: (it) => known(it.sizeBytes, bytes), sort: (it) => it.sizeBytes ?? -1 },
          ]}
        />
      </Card>
    </>
  )
}
