import { useState } from 'preact/hooks'
import { count, dateTime } from '../../lib/format.ts'
import { Button, Card, Dialog, Table } from '../../ui/index.ts'
import type { Queue } from './counts.ts'
import { Details, line, RecordLink, timeCell } from './details.tsx'

const pageErrors = 5

export function RecentErrors({ queue: { name, recentErrors, failed, hasUnseenFailures } }: { readonly queue: Queue }) {
  const [opened, setOpened] = useState<NonNullable<Queue['recentErrors']>[number]>()
  if (recentErrors === null ? !failed : recentErrors.length === 0 && !hasUnseenFailures) return null
  return (
    <Card title="Recent errors" flush>
      <Table
        label="Recent errors"
        rows={recentErrors ?? []}
        rowKey={(it) => it.message}
        pageSize={pageErrors}
        empty={
          recentErrors === null
            ? "The errors are unknown. Reading them needs READ on the queue's topic."
            : 'The errors before the change of leader are unknown. Dead jobs keep theirs.'
        }
        columns={[
          { header: 'Last seen', wide: true, cell: (it) => timeCell(it.lastAt) },
          { header: 'Error', cell: (it) => line(it.message) },
          { header: 'Count', numeric: true, cell: (it) => count(it.count) },
          {
            header: 'Actions',
            cell: (it) => (
              <Button small onClick={() => setOpened(it)}>
                Show
              </Button>
            ),
          },
        ]}
      />
      {opened && (
        <Dialog title={`Error in ${name}`} onClose={() => setOpened(undefined)}>
          <Details
            facts={{
              'Last seen': dateTime(opened.lastAt),
              Count: count(opened.count),
              'Latest job': <RecordLink {...opened} />,
            }}
            texts={{ Error: opened.message, Stack: opened.stack }}
          />
        </Dialog>
      )}
    </Card>
  )
}
