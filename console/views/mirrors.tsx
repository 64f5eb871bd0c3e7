import type { Mirrors } from '../../src/admin/http/api/mirrors.ts'
import { useData } from '../lib/data.ts'
import { bytes, count, duration } from '../lib/format.ts'
import { href } from '../lib/router.ts'
import { Badge, Card, Command, Empty, Facts, Loaded, Notice, Page, Stat, Stats, Table, Text, type Tone } from '../ui/index.ts'
import { known } from './lists/known.tsx'

const refreshMs = 2_000
const tones: Readonly<Record<string, Tone>> = {
  active: 'ok',
  mirroring: 'ok',
  promoting: 'info',
  truncating: 'info',
  paused: 'warn',
  fenced: 'warn',
  failed: 'bad',
}

const ago = (ms: number) => `${duration(ms)} ago`

export function MirrorsView() {
  const mirrors = useData<Mirrors>('/mirrors', { refreshOn: ['metadata'], everyMs: refreshMs })
  return (
    <Page title="Mirroring" subtitle="Topics that this cluster copies from other sites, at the same offsets">
      <Loaded of={mirrors}>
        {({ links, topics, warnings, unavailableBrokers, exampleCommand }) => (
          <>
            {unavailableBrokers.length > 0 && (
              <Notice tone="warn" title={`No response from broker ${unavailableBrokers.join(', ')}.`}>
                The lag of some partitions is unknown.
              </Notice>
            )}
            {warnings.map(({ kind, message }) => (
              <Notice tone={kind === 'mirror-failed' ? 'bad' : kind === 'mirror-redirect' ? 'info' : 'warn'}>
                <Text value={message} />
              </Notice>
            ))}
            {links.length === 0 && (
              <Card>
                <Empty title="No links" action={<Command command={exampleCommand} />}>
                  A link copies topics and group offsets from Odradek or Apache Kafka, so that this cluster can take over.
                </Empty>
              </Card>
            )}
            {links.map((it) => (
              <LinkCard key={it.name} link={it} />
            ))}
            {topics.length > 0 && <MirrorTopics topics={topics} />}
          </>
        )}
      </Loaded>
    </Page>
  )
}

function LinkProblems({ link }: { readonly link: Mirrors['links'][number] }) {
  const rows = link.problems.map(({ topic, group, ...problem }) => ({
    ...problem,
    subject: group !== '' ? `Group ${group}` : topic !== '' ? `Topic ${topic}` : 'The link',
  }))
  return (
    <Table
      label={`Problems of link ${link.name}`}
      rows={rows}
      rowKey={(it) => `${it.problem} ${it.subject} ${it.detail}`}
      columns={[
        { header: 'Problem', sort: (it) => it.problem, cell: (it) => <span class="nowrap">{it.problem}</span> },
        { header: 'Affects', sort: (it) => it.subject, cell: (it) => <Text value={it.subject} /> },
        { header: 'Detail', wide: true, cell: (it) => <Text value={it.detail} /> },
      ]}
    />
  )
}

function LinkCard({ link }: { readonly link: Mirrors['links'][number] }) {
  const isStopped = link.state === 'stopped'
  return (
    <Card
      title={`Link ${link.name}`}
      subtitle={<Text value={`From ${link.bootstrapServers.join(', ')}, cluster ${link.sourceClusterId}`} />}
      actions={<Badge tone={tones[link.state]}>{link.state}</Badge>}
    >
      {!isStopped && (
        <Stats>
          <Stat label="Lag (records)" value={known(link.lagRecords, count)} hint="At the last contact" />
          <Stat label="Lag (time)" value={known(link.lagMs, duration)} hint="A failover can miss this much" />
          <Stat label="Source responded" value={known(link.contactAgeMs, ago)} />
          <Stat label="Group offsets copied" value={known(link.offsetsAgeMs, ago)} />
        </Stats>
      )}
      <Facts
        items={[
          ['Topics', <Text value={link.topics.join(', ')} />],
          ['Excluded', <Text value={link.excludedTopics.join(', ') || 'None'} />],
          ['Groups', <Text value={link.groups.join(', ') || 'None'} />],
          ['ACLs', link.syncsAcls ? 'Copied' : 'Not copied'],
          ['Start offsets', link.keepsDeletedRecords ? 'Moved by local retention only' : 'Follow the source'],
          ['Throttle', link.bytesPerSecond === 0 ? 'None' : `${bytes(link.bytesPerSecond)}/s per broker`],
        ]}
      />
      {link.problems.length > 0 && <LinkProblems link={link} />}
      {!isStopped && (
        <details>
          <summary>Switch to this cluster</summary>
          <div class="stack">
            <p class="muted">While the source is running, promote the link. No record is lost.</p>
            <Command command={link.commands.promote} />
            <p class="muted">To move its running clients too, let the source redirect them.</p>
            <Command command={link.commands.redirect} />
            <p class="muted">If the source is lost, fail over. Records that were not copied will be missing.</p>
            <Command command={link.commands.failover} />
          </div>
        </details>
      )}
    </Card>
  )
}

function MirrorTopics({ topics }: Pick<Mirrors, 'topics'>) {
  return (
    <Card title="Topics" subtitle="Only stopped topics accept writes" flush>
      <Table
        label="Mirror topics"
        rows={topics}
        rowKey={(it) => it.name}
        columns={[
          {
            header: 'Topic',
            sort: (it) => it.name,
            cell: (it) => (
              <a href={href(['topics', it.name])}>
                <Text value={it.name} />
              </a>
            ),
          },
          { header: 'Link', wide: true, sort: (it) => it.link, cell: (it) => <Text value={it.link} /> },
          { header: 'State', sort: (it) => it.state, cell: (it) => <Badge tone={tones[it.state]}>{it.state}</Badge> },
          { header: 'Problem', wide: true, sort: (it) => it.problem ?? '', cell: (it) => it.problem },
          { header: 'Partitions', numeric: true, wide: true, cell: (it) => count(it.partitions) },
          { header: 'Missed offsets', numeric: true, wide: true, sort: (it) => it.missedOffsets, cell: (it) => count(it.missedOffsets) },
          {
            header: 'Lag (records)',
            numeric: true,
            wide: true,
            sort: (it) => it.lagRecords ?? -1,
            cell: (it) => known(it.lagRecords, count),
          },
          { header: 'Lag (time)', numeric: true, sort: (it) => it.lagMs ?? -1, cell: (it) => known(it.lagMs, duration) },
        ]}
      />
    </Card>
  )
}
