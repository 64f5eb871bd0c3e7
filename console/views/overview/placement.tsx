// One row per broker. A small cluster gets a cell for each replica, and a large one gets a bar of each broker's replicas by role.
import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { ClusterOverview, Placement as Partition } from '../../../src/admin/http/api/cluster.ts'
import { count, plural } from '../../lib/format.ts'
import { href } from '../../lib/router.ts'
import { Card, Empty } from '../../ui/index.ts'
import { type Broker, BrokerState } from './tables.tsx'

const ROLES = { leader: 'Leader', follower: 'In-sync follower', lagging: 'Not in sync' } as const

function roleOf({ leader, replicas, isr }: Partition, broker: number): keyof typeof ROLES | undefined {
  if (!replicas.includes(broker)) return undefined
  if (leader === broker) return 'leader'
  return leader !== null && isr.includes(broker) ? 'follower' : 'lagging'
}

/** In pixels, as in overview.css. */
const topicGap = 12

/** The least width in pixels that shows the topic's columns, and a name of up to 40 characters. */
function widthOf(topic: string, columns: number): number {
  return Math.max(56, columns * 8, Math.min(40, topic.length) * 7.5)
}

/** Splits the partitions between topics, so that each part fits into `widthMax`. A single topic can be wider. */
function wrapped(partitions: readonly Partition[], widthMax: number): Partition[][] {
  const parts: Partition[][] = []
  let used = Infinity
  for (const [topic, own] of Map.groupBy(partitions, (it) => it.topic)) {
    const width = widthOf(topic, own.length)
    if (used + width > widthMax) {
      parts.push([])
      used = 0
    }
    parts.at(-1)?.push(...own)
    used += width + topicGap
  }
  return parts
}

function Rows({ brokers, children }: { brokers: readonly Broker[]; children: ComponentChildren }) {
  return (
    <div class={`placement ${brokers.length > 9 ? 'dense' : ''}`}>
      <div class="placement-brokers">
        {brokers.map(({ id, state }) => (
          <div key={id}>
            Broker {id} {state !== 'up' && <BrokerState state={state} />}
          </div>
        ))}
      </div>
      {children}
    </div>
  )
}

/** Repeats the brokers' rows for the topics that do not fit beside the others. */
function WrappedCells({ brokers, partitions }: { brokers: readonly Broker[]; partitions: readonly Partition[] }) {
  const container = useRef<HTMLDivElement>(null)
  const [width, setWidth] = useState(Number.MAX_VALUE)
  useLayoutEffect(() => {
    const cells = container.current?.querySelector('.placement-cells')
    if (!cells) return undefined
    const observer = new ResizeObserver(() => requestAnimationFrame(() => setWidth(cells.clientWidth)))
    observer.observe(cells)
    setWidth(cells.clientWidth)
    return () => observer.disconnect()
  }, [])
  return (
    <div ref={container}>
      {wrapped(partitions, width).map((part, index) => (
        <Rows key={index} brokers={brokers}>
          <Cells brokers={brokers} partitions={part} />
        </Rows>
      ))}
    </div>
  )
}

function Cells({ brokers, partitions }: { brokers: readonly Broker[]; partitions: readonly Partition[] }) {
  return (
    <div class="placement-cells">
      {[...Map.groupBy(partitions, (it) => it.topic)].map(([topic, own]) => {
        const leaders = own.map((it) => `partition ${it.partition}: ${it.leader === null ? 'none' : `broker ${it.leader}`}`)
        return (
          <div key={topic} class="placement-topic" style={{ '--columns': String(own.length), minWidth: `${widthOf(topic, own.length)}px` }}>
            <a href={href(['topics', topic])} title={topic}>
              {topic}
            </a>
            <div role="img" aria-label={`Leaders of ${topic}. ${leaders.join(', ')}`}>
              {brokers.flatMap(({ id }) =>
                own.map((it) => {
                  const role = roleOf(it, id)
                  return (
                    <span
                      key={`${id} ${it.partition}`}
                      class={`cell ${role ?? ''}`}
                      title={role && `${topic}-${it.partition} on broker ${id}: ${ROLES[role]}`}
                    >
                      {role && <span>{it.partition}</span>}
                    </span>
                  )
                }),
              )}
            </div>
          </div>
        )
      })}
    </div>
  )
}

function Bars({ brokers }: { brokers: readonly Broker[] }) {
  const most = Math.max(1, ...brokers.map((it) => it.leaders + it.followers + it.outOfSync))
  return (
    <div class="placement-bars">
      {brokers.map(({ id, leaders, followers, outOfSync }) => {
        const parts = [
          ['leader', leaders],
          ['follower', followers],
          ['lagging', outOfSync],
        ] as const
        const summary = `Broker ${id}. ${parts.map(([role, value]) => `${ROLES[role]}: ${count(value)}`).join(', ')}`
        return (
          <div key={id} role="img" aria-label={summary} title={summary}>
            {parts.map(
              ([role, value]) =>
                value > 0 && (
                  <span key={role} class={`cell ${role}`} style={{ width: `${(value / most) * 100}%` }}>
                    <span>{count(value)}</span>
                  </span>
                ),
            )}
          </div>
        )
      })}
    </div>
  )
}

export function Placement({ cluster: { brokers, placements, partitions } }: { cluster: ClusterOverview }) {
  const cells = placements !== null && placements.length > 0 ? placements : undefined
  if (partitions.total === 0) {
    const action = (
      <a class="button" href={href(['topics'])}>
        Go to topics
      </a>
    )
    return (
      <Card title="Leaders and followers">
        <Empty title="No partitions" action={action}>
          Create a topic to see where its replicas are.
        </Empty>
      </Card>
    )
  }
  const legend = Object.entries(ROLES).map(([role, label]) => (
    <span class="legend small muted">
      <span class={`cell ${role}`} />
      {label}
    </span>
  ))
  const subtitle = cells
    ? 'One column per partition, without internal topics and queue parts'
    : `The replicas of ${plural(partitions.total, 'partition')}`
  return (
    <Card title="Leaders and followers" subtitle={subtitle} actions={legend}>
      {cells ? (
        <WrappedCells brokers={brokers} partitions={cells} />
      ) : (
        <Rows brokers={brokers}>
          <Bars brokers={brokers} />
        </Rows>
      )}
    </Card>
  )
}
