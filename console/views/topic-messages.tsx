import { useEffect, useState } from 'preact/hooks'
import type { RecordExcerpt } from '../../src/admin/records/record-excerpt.ts'
import type { ProducedRecord } from '../../src/admin/http/api/records.ts'
import { apiPath } from '../lib/api.ts'
import { bytes, count, zone } from '../lib/format.ts'
import { rights } from '../lib/rights.ts'
import { href, navigate, useLocation } from '../lib/router.ts'
import { Button, Card, Empty, ErrorState, Loading, Notice, SelectField, Table, Text, TextField } from '../ui/index.ts'
import { ExportDialog } from './messages/export-dialog.tsx'
import { FieldLine } from './messages/field.tsx'
import { ProduceDialog } from './messages/produce-dialog.tsx'
import { RecordDialog, timestampText } from './messages/record-dialog.tsx'
import { canResume, ScanStatus } from './messages/scan-status.tsx'
import { SchemaFileDialog, SchemaFileNotices, useSchemaFiles } from './messages/schema-files.tsx'
import { TransactionBadge, WithheldNotice } from './messages/transaction.tsx'
import { listedRecordsMax, useScan } from './messages/use-scan.ts'
import './topic-messages.css'

type Query = Record<string, string | undefined>

const pageRecords = 50
const starts = [
  { value: '', label: 'Newest' },
  { value: 'oldest', label: 'Oldest' },
  { value: 'offset', label: 'From an offset' },
  { value: 'time', label: 'From a time' },
  { value: 'live', label: 'Live tail' },
]
const isolationLevels = [
  { value: '', label: 'Committed only' },
  { value: 'read_uncommitted', label: 'All records' },
]
const filterFields = [
  { name: 'filter', label: 'Filter', placeholder: 'Text in the key, value or headers' },
  { name: 'key', label: 'Exact key', placeholder: 'The whole key' },
  { name: 'field', label: 'JSON field', placeholder: 'Such as customer.id=42' },
] as const

/** The parameters that a scan, a live tail and an export share. */
function searchOf({ from, at, until, partition, filter, key, field, isolation }: Query): Query {
  const position = from === 'offset' ? { offset: at } : from === 'time' ? { timestamp: at } : {}
  return { partition, filter, key, field, isolationLevel: isolation, until: from === 'live' ? undefined : until, ...position }
}

function requestOf(query: Query): Query {
  const { from } = query
  return from === 'live' ? searchOf(query) : { ...searchOf(query), from: from === 'oldest' ? from : undefined, limit: String(pageRecords) }
}

/** An address may also name the default, read_committed. */
function isolationOptionOf({ isolation }: Query): string {
  return isolation === 'read_uncommitted' ? isolation : ''
}

/** The value of a datetime-local field. */
function localTime(timestamp: number): string {
  const date = new Date(timestamp - new Date(timestamp).getTimezoneOffset() * 60_000)
  return Number.isNaN(date.getTime()) ? '' : date.toISOString().slice(0, 16)
}

export function TopicMessages({ topic, partitionCount }: { topic: string; partitionCount: number }) {
  const query: Query = Object.fromEntries(useLocation().searchParams)
  const link = (changes: Query): string =>
    href(['topics', topic, 'messages'], Object.fromEntries(Object.entries({ ...query, ...changes }).filter(([, value]) => value)))
  const { from = '', at = '', until = '', filter = '', key = '', field = '' } = query
  const filters = { filter, key, field }
  const isFiltered = until !== '' || Object.values(filters).some((it) => it !== '')
  const isLive = from === 'live'
  const files = useSchemaFiles(topic).query
  const scan = useScan(apiPath('topics', topic, 'records', isLive ? 'tail' : 'scan'), { ...requestOf(query), ...files })
  const [draft, setDraft] = useState({ at, until: '', ...filters })
  useEffect(
    () => setDraft({ at: from === 'time' ? localTime(Number(at)) : at, until: until && localTime(Number(until)), ...filters }),
    [from, at, until, filter, key, field],
  )
  const [isChoosingFile, setChoosingFile] = useState(false)
  const [isExporting, setExporting] = useState(false)
  const [isProducing, setProducing] = useState(false)
  const [produced, setProduced] = useState<(ProducedRecord & { target: string }) | null>(null)
  const partitions = Array.from({ length: partitionCount }, (_, it) => ({ value: String(it), label: String(it) }))

  const search = (event: Event): void => {
    event.preventDefault()
    const position = from === 'time' ? String(new Date(draft.at).getTime()) : draft.at
    const end = draft.until && String(new Date(draft.until).getTime())
    if (position === at && end === until && filterFields.every(({ name }) => draft[name] === filters[name])) scan.restart()
    else navigate(link({ ...draft, at: position, until: end }))
  }
  const startAt = (start: string): void => {
    const hourAgo = (Math.floor((Number(until) || Date.now()) / 60_000) - 60) * 60_000
    navigate(link({ from: start, at: start === 'time' ? String(hourAgo) : start === 'offset' ? '0' : undefined }))
  }
  const onProduced = (outcome: ProducedRecord, target = topic): void => {
    setProducing(false)
    setProduced({ ...outcome, target })
    if (from === '' && target === topic) scan.restart()
  }
  const placeOf = (it: ProducedRecord): string => `${it.partition}-${it.offset}`

  return (
    <div class="stack">
      <form class="toolbar messages-toolbar" onSubmit={search}>
        <SelectField label="Show" value={from} onValue={startAt} options={starts} />
        {(from === 'offset' || from === 'time') && (
          <TextField
            label={from === 'time' ? `Time (${zone(new Date(draft.at).getTime())})` : 'Offset'}
            type={from === 'time' ? 'datetime-local' : 'number'}
            value={draft.at}
            onValue={(it) => setDraft({ ...draft, at: it })}
            required
          />
        )}
        {!isLive && (
          <TextField
            label={`Until (${zone(new Date(draft.until).getTime())})`}
            type="datetime-local"
            value={draft.until}
            onValue={(it) => setDraft({ ...draft, until: it })}
          />
        )}
        <SelectField
          label="Partition"
          value={query['partition'] ?? ''}
          onValue={(partition) => navigate(link({ partition }))}
          options={[{ value: '', label: 'All' }, ...partitions]}
        />
        <SelectField
          label="Transactions"
          value={isolationOptionOf(query)}
          onValue={(isolation) => navigate(link({ isolation }))}
          options={isolationLevels}
        />
        <span class="grow" />
        <Button onClick={() => setChoosingFile(true)}>Schema file</Button>
        <Button variant="primary" changes={rights.produce(topic)} onClick={() => setProducing(true)}>
          Produce a record
        </Button>
        <div class="toolbar messages-filters">
          {filterFields.map(({ name, ...texts }) => (
            <TextField key={name} {...texts} value={draft[name]} onValue={(it) => setDraft({ ...draft, [name]: it })} />
          ))}
          <Button type="submit">Search</Button>
        </div>
      </form>
      <SchemaFileNotices topic={topic} />
      {produced !== null && (
        <Notice
          tone="ok"
          actions={
            <Button small variant="quiet" onClick={() => setProduced(null)}>
              Dismiss
            </Button>
          }
        >
          Produced a record to partition {produced.partition}
          {produced.target !== topic && ` of ${produced.target}`}
          {produced.offset !== null && (
            <>
              {' '}
              at{' '}
              <a
                href={
                  produced.target === topic
                    ? link({ record: placeOf(produced) })
                    : href(['topics', produced.target, 'messages'], { record: placeOf(produced) })
                }
              >
                offset {produced.offset}
              </a>
            </>
          )}
          .
        </Notice>
      )}
      {scan.last !== null && scan.last.warnings.length > 0 && (
        <Notice tone="warn" title="Some records could not be read">
          {scan.last.warnings.map((it) => (
            <div>
              <Text value={it.message} />
            </div>
          ))}
        </Notice>
      )}
      <WithheldNotice update={scan.last} allRecordsHref={link({ isolation: 'read_uncommitted' })} />
      {scan.error !== null && <ErrorState error={scan.error} onRetry={scan.resume} />}
      {(scan.error === null || scan.records.length > 0) && (
        <Card flush>
          <ScanStatus scan={scan} isLive={isLive} onExport={() => setExporting(true)} />
          {scan.records.length > 0 ? (
            <div class="messages-list">
              <Table<RecordExcerpt>
                label="Records"
                rows={isLive ? [...scan.records].reverse() : scan.records}
                rowKey={placeOf}
                pageSize={listedRecordsMax}
                columns={[
                  { header: 'Timestamp', wide: true, cell: (it) => <span class="num muted">{timestampText(it.timestamp)}</span> },
                  { header: 'Partition', numeric: true, cell: (it) => it.partition },
                  { header: 'Offset', numeric: true, cell: (it) => <a href={link({ record: placeOf(it) })}>{it.offset}</a> },
                  {
                    header: 'Key',
                    wide: true,
                    cell: (it) => (
                      <div class="record-key">
                        <FieldLine field={it.key} />
                      </div>
                    ),
                  },
                  {
                    header: 'Value',
                    cell: (it) => (
                      <a class="record-value" tabIndex={-1} href={link({ record: placeOf(it) })}>
                        <TransactionBadge state={it.transaction} />
                        <FieldLine field={it.value} nullLabel="tombstone" />
                      </a>
                    ),
                  },
                  {
                    header: 'Size',
                    numeric: true,
                    wide: true,
                    cell: (it) => <span class="muted">{it.value && bytes(it.value.sizeBytes)}</span>,
                  },
                ]}
              />
            </div>
          ) : isLive && scan.last !== null ? (
            <Empty title="Waiting for records">New records appear here as producers write them.</Empty>
          ) : scan.isRunning ? (
            <Loading />
          ) : canResume(scan) ? (
            <Empty title="No records so far">Continue the scan to search the rest.</Empty>
          ) : (
            <Empty title={isFiltered ? 'No matching records' : 'No records'}>
              {!isFiltered && from === '' ? 'Produce a record to see it here.' : 'Change the filter or the range.'}
            </Empty>
          )}
          {scan.records.length >= pageRecords && (
            <div class="scan-footer row">
              <span class="muted small grow">
                {scan.counts.matched > scan.records.length
                  ? `The list keeps the last ${count(listedRecordsMax)} records that it loaded.`
                  : `${count(scan.records.length)} records`}
              </span>
              {!isLive && scan.last?.cursor !== null && (
                <Button small busy={scan.isRunning} onClick={scan.resume}>
                  Load more
                </Button>
              )}
            </div>
          )}
        </Card>
      )}
      {query['record'] !== undefined && (
        <RecordDialog
          key={query['record']}
          topic={topic}
          place={query['record']}
          onCopied={onProduced}
          onClose={() => navigate(link({ record: undefined }), { replace: true })}
        />
      )}
      {isChoosingFile && <SchemaFileDialog topic={topic} onClose={() => setChoosingFile(false)} />}
      {isExporting && (
        <ExportDialog
          topic={topic}
          listed={scan.records.map(placeOf)}
          search={{ ...searchOf(query), ...files }}
          onClose={() => setExporting(false)}
        />
      )}
      {isProducing && <ProduceDialog topic={topic} partitions={partitions} onProduced={onProduced} onClose={() => setProducing(false)} />}
    </div>
  )
}
