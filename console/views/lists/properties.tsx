// The display of the properties of topics and brokers.
import type { ConfigAlteration } from '../../../src/admin/http/api/config-changes.ts'
import { bytes, duration } from '../../lib/format.ts'
import { Table, Text, Warnings } from '../../ui/index.ts'
import { LossNotice } from './loss-notice.tsx'

export const sourceLabels: Readonly<Record<string, string>> = {
  DYNAMIC_TOPIC_CONFIG: 'Topic',
  DYNAMIC_BROKER_CONFIG: 'Broker',
  DYNAMIC_DEFAULT_BROKER_CONFIG: 'Cluster',
  STATIC_BROKER_CONFIG: 'Broker file',
  DEFAULT_CONFIG: 'Default',
}

/** A duration or size in everyday units; empty for other values. */
export function inUnits(name: string, value: string | null): string {
  const format = name.endsWith('.ms') ? duration : name.endsWith('.bytes') ? bytes : null
  if (format === null || value === null || !/^-?\d+$/.test(value)) return ''
  if (Number(value) > Number.MAX_SAFE_INTEGER || (value === '-1' && /^(log\.)?retention\./.test(name))) return 'unlimited'
  return Number(value) >= 1000 ? format(Number(value)) : ''
}

export function Value({ name, value }: { readonly name: string; readonly value: string | null }) {
  if (value === null || value === '') return <span class="muted">Empty</span>
  return (
    <>
      <span class="mono">
        <Text value={value} />
      </span>{' '}
      <span class="muted small nowrap">{inUnits(name, value)}</span>
    </>
  )
}

export function PropertyChanges({ changes, warnings, loss }: ConfigAlteration) {
  return (
    <>
      <Table
        label="Changes"
        rows={changes}
        rowKey={(it) => it.name}
        columns={[
          { header: 'Property', cell: (it) => <span class="mono">{it.name}</span> },
          { header: 'Current', cell: (it) => <Value name={it.name} value={it.oldValue} /> },
          { header: 'New', cell: (it) => (it.newValue === null ? 'The default' : <Value name={it.name} value={it.newValue} />) },
        ]}
      />
      <LossNotice loss={loss} />
      <Warnings warnings={warnings} />
    </>
  )
}
