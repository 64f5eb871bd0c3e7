import type { Topic } from '../../../src/admin/http/api/topics.ts'
import { bytes, count, plural } from '../../lib/format.ts'
import { Badge, Card, Notice, Replicas, Stat, Stats, Table, Text } from '../../ui/index.ts'
import { known, totalOf } from '../lists/known.tsx'

type Partition = Topic['partitions'][number]

const recordsOf = ({ startOffset, endOffset }: Partition) => (startOffset === null || endOffset === null ? null : endOffset - startOffset)
const isUnderReplicated = (it: Partition) => it.leader !== null && it.isr.length < it.replicas.length
const remoteSizeOf = (it: Partition) => it.remote?.sizeBytes ?? null

function numberColumn(header: string, valueOf: (partition: Partition) => number | null, format: (value: number) => string) {
  return {
    header,
    numeric: true,
    wide: true,
    cell: (it: Partition) => known(valueOf(it), format),
    sort: (it: Partition) => valueOf(it) ?? -1,
  }
}

const remoteColumns = [
  numberColumn('Remote size', remoteSizeOf, bytes),
  numberColumn('Upload lag', (it) => it.remote?.uploadLagBytes ?? null, bytes),
]

function stateOf(partition: Partition) {
  if (partition.leader === null) return <Badge tone="bad">Offline</Badge>
  const isr = `${partition.isr.length} of ${partition.replicas.length}`
  return isUnderReplicated(partition) ? <Badge tone="warn">{isr}</Badge> : <span class="muted nowrap">{isr}</span>
}

export function Partitions({ topic: { partitions } }: { readonly topic: Topic }) {
  const offline = partitions.filter((it) => it.leader === null).length
  const underReplicated = partitions.filter(isUnderReplicated).length
  const isTiered = partitions.some((it) => it.remote !== undefined)
  const sizeLabel = isTiered ? 'Local size' : 'Size'
  const problems = partitions.flatMap((it) => it.remote?.problem ?? [])
  return (
    <>
      {problems[0] !== undefined && (
        <Notice tone="warn" title={`Tiered storage fails for ${plural(problems.length, 'partition')}:`}>
          <Text value={problems[0]} />
        </Notice>
      )}
      <Stats>
        <Stat label="Records" value={known(totalOf(partitions.map(recordsOf)), count)} hint="At most; counted from offsets" />
        <Stat label={sizeLabel} value={known(totalOf(partitions.map((it) => it.sizeBytes)), bytes)} hint="One replica of each partition" />
        {isTiered && <Stat label="Remote size" value={known(totalOf(partitions.map(remoteSizeOf)), bytes)} hint="In tiered storage" />}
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
            numberColumn('Start offset', (it) => it.startOffset, count),
            { header: 'End offset', numeric: true, cell: (it) => known(it.endOffset, count), sort: (it) => it.endOffset ?? -1 },
            numberColumn(sizeLabel, (it) => it.sizeBytes, bytes),
            ...(isTiered ? remoteColumns : []),
          ]}
        />
      </Card>
    </>
  )
}
