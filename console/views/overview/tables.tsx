import type { ClusterOverview } from '../../../src/admin/http/api/cluster.ts'
import { count, duration } from '../../lib/format.ts'
import { href } from '../../lib/router.ts'
import { Badge, Card, type Column, Replicas, Table, Text } from '../../ui/index.ts'

export type Broker = ClusterOverview['brokers'][number]

const STATES = {
  up: ['ok', 'Up'],
  'shutting-down': ['warn', 'Shutting down'],
  fenced: ['bad', 'Fenced'],
  unreachable: ['bad', 'Unreachable'],
} as const
const RISKS = {
  offline: ['bad', 'Offline'],
  'under-min-isr': ['bad', 'Under min ISR'],
  'under-replicated': ['warn', 'Under-replicated'],
} as const

export const BrokerState = ({ state }: Pick<Broker, 'state'>) => <Badge tone={STATES[state][0]}>{STATES[state][1]}</Badge>

export function Brokers({ brokers }: Pick<ClusterOverview, 'brokers'>) {
  const counter = (header: string, value: (broker: Broker) => number): Column<Broker> => ({
    header,
    numeric: true,
    sort: value,
    cell: (it) => count(value(it)),
  })
  const rack: Column<Broker> = { header: 'Rack', wide: true, sort: (it) => it.rack ?? '', cell: (it) => <Text value={it.rack ?? '–'} /> }
  const columns: Column<Broker>[] = [
    { header: 'Broker', sort: (it) => it.id, cell: (it) => <strong>{it.id}</strong> },
    { header: 'State', cell: (it) => <BrokerState state={it.state} /> },
    { header: 'Address', wide: true, cell: (it) => <code>{it.address === null ? '–' : <Text value={it.address} />}</code> },
    ...(brokers.some((it) => it.rack !== null) ? [rack] : []),
    counter('Leaders', (it) => it.leaders),
    counter('Followers', (it) => it.followers),
    counter('Not in sync', (it) => it.outOfSync),
  ]
  return (
    <Card title="Brokers" flush>
      <Table label="Brokers" rows={brokers} rowKey={(it) => it.id} columns={columns} />
    </Card>
  )
}

function VoterState({ state, lastCaughtUpAgoMs: ago }: ClusterOverview['quorum']['voters'][number]) {
  if (state === 'leader') return <Badge tone="info">Active</Badge>
  if (state === 'behind') return <Badge tone="warn">{ago === null ? 'Behind' : `Behind for ${duration(ago)}`}</Badge>
  return state === 'follower' ? <Badge>Standby, caught up</Badge> : <Badge tone="warn">Unknown</Badge>
}

export function Controllers({ quorum: { store, leader, epoch, voters } }: Pick<ClusterOverview, 'quorum'>) {
  const summary = [store === 'kraft' ? 'KRaft' : 'ZooKeeper', leader === null ? 'no active controller' : epoch !== null && `epoch ${epoch}`]
  return (
    <Card title="Controllers" actions={<span class="small muted">{summary.filter(Boolean).join(', ')}</span>} flush>
      <Table
        label="Controllers"
        rows={voters}
        rowKey={(it) => it.id}
        empty={leader === null ? 'No active controller' : `Node ${leader} is the active controller`}
        columns={[
          { header: 'Node', cell: (it) => <strong>{it.id}</strong> },
          { header: 'State', cell: (it) => <VoterState {...it} /> },
        ]}
      />
    </Card>
  )
}

export function PartitionsAtRisk({ cluster: { atRisk, partitions } }: { cluster: ClusterOverview }) {
  if (atRisk.length === 0) return null
  const total = partitions.offline + partitions.underReplicated
  const subtitle = total > atRisk.length && `The ${count(atRisk.length)} most urgent of ${count(total)}`
  return (
    <Card title="Partitions at risk" subtitle={subtitle} flush>
      <Table
        label="Partitions at risk"
        rows={atRisk}
        pageSize={10}
        rowKey={(it) => `${it.topic}-${it.partition}`}
        columns={[
          {
            header: 'Partition',
            cell: (it) => (
              <a href={href(['topics', it.topic])}>
                <Text value={`${it.topic}-${it.partition}`} />
              </a>
            ),
          },
          { header: 'Risk', cell: ({ risk }) => <Badge tone={RISKS[risk][0]}>{RISKS[risk][1]}</Badge> },
          { header: 'Replicas', cell: (it) => <Replicas replicas={it.replicas} isr={it.isr} leader={it.leader} /> },
        ]}
      />
    </Card>
  )
}
