import { useEffect, useRef, useState } from 'preact/hooks'
import type { ExportUpdate } from '../../../src/admin/records/export.ts'
import { apiPath, type Query, toApiError } from '../../lib/api.ts'
import { bytes, count, plural } from '../../lib/format.ts'
import { saveFile } from '../../lib/save-file.ts'
import { Button, Dialog, Notice, SelectField, Text } from '../../ui/index.ts'
import { stopReasonTexts } from './scan-status.tsx'
import { scanUpdates } from './scan-updates.ts'

interface ExportProps {
  readonly topic: string
  /** `PARTITION-OFFSET` of each listed record. */
  readonly listed: readonly string[]
  /** The filters and the starting point of the list. */
  readonly search: Query
  readonly onClose: () => void
}

/** Closing the dialog cancels the export. An incomplete file is saved only on request, and its name says so. */
export function ExportDialog({ topic, listed, search, onClose }: ExportProps) {
  const [scope, setScope] = useState(listed.length > 0 ? 'listed' : 'all')
  const [isRunning, setRunning] = useState(false)
  const [progress, setProgress] = useState<ExportUpdate | null>(null)
  const [incomplete, setIncomplete] = useState<{ problems: string[]; parts: Blob[] } | null>(null)
  const closing = useRef(new AbortController()).current
  useEffect(() => () => closing.abort(), [])

  async function run(): Promise<void> {
    setRunning(true)
    setProgress(null)
    setIncomplete(null)
    const query = scope === 'listed' ? { only: listed.join('_'), isolationLevel: search['isolationLevel'] } : search
    const parts: Blob[] = []
    let problems: string[] = []
    try {
      for await (const update of scanUpdates<ExportUpdate>(apiPath('topics', topic, 'records', 'export'), query, closing.signal)) {
        const { lines, warnings, stopReason } = update
        if (lines !== '') parts.push(new Blob([lines]))
        problems = warnings.map((it) => it.message)
        if (stopReason === 'byte-limit' || stopReason === 'time-limit')
          problems.push(`${stopReasonTexts[stopReason]}. Narrow the search, or use "odradek consume -o json".`)
        setProgress(update)
      }
    } catch (error) {
      problems.push(toApiError(error).message)
    }
    if (closing.signal.aborted) return
    setRunning(false)
    if (problems.length > 0) setIncomplete({ problems, parts })
    else if (parts.length > 0) saveFile(`${topic}.jsonl`, parts)
  }

  const scopes = [
    ...(listed.length > 0 ? [{ value: 'listed', label: `The ${plural(listed.length, 'listed record')}` }] : []),
    { value: 'all', label: 'All matching records' },
  ]
  const footer = (
    <>
      <Button onClick={onClose}>{isRunning ? 'Cancel' : 'Close'}</Button>
      {incomplete !== null && incomplete.parts.length > 0 && (
        <Button onClick={() => saveFile(`${topic}.incomplete.jsonl`, incomplete.parts)}>Save anyway</Button>
      )}
      <Button type="submit" variant="primary" busy={isRunning}>
        Download
      </Button>
    </>
  )
  return (
    <Dialog title="Export as JSON Lines" onClose={onClose} onSubmit={() => void run()} footer={footer}>
      <SelectField label="Records" value={scope} onValue={setScope} options={scopes} disabled={isRunning} />
      <div class="muted">
        The file holds whole records as they are stored, oldest first in each partition. <code>odradek produce -i json</code> reads it.
      </div>
      {search['isolationLevel'] === 'read_uncommitted' && (
        <Notice tone="warn">The file includes aborted and open transactions. A replay gives their records to all consumers.</Notice>
      )}
      {progress !== null && (
        <div role="status">
          {count(progress.scanned)} scanned · {count(progress.exported)} exported · {bytes(progress.sizeBytes)}
        </div>
      )}
      {incomplete !== null && (
        <Notice tone="warn" title="The export is incomplete">
          {incomplete.problems.map((it) => (
            <div>
              <Text value={it} />
            </div>
          ))}
        </Notice>
      )}
    </Dialog>
  )
}
