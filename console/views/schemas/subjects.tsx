import type { SubjectList } from '../../../src/admin/http/api/subjects.ts'
import { useData } from '../../lib/data.ts'
import { plural } from '../../lib/format.ts'
import { href } from '../../lib/router.ts'
import { Card, Empty, Loaded, Page, SearchField, Table, Text } from '../../ui/index.ts'
import { Pager, useServerList } from '../lists/server-list.tsx'
import { schemaTypeNames } from '../messages/field.tsx'

const sorts = [{ value: 'subject', label: 'Subject', order: 'asc' }] as const

export function SubjectsView() {
  const list = useServerList(sorts)
  const page = useData<SubjectList>('/subjects', { query: list.query })
  if (page.data?.registry === null)
    return (
      <Page title="Schemas">
        <Card>
          <Empty title="No schema registry">
            Set <code>odradek.schema.registry.listener</code> for the built-in registry, or <code>odradek.schema.registry.url</code> for
            another one.
          </Empty>
        </Card>
      </Page>
    )
  const scope = page.data?.registry === 'external' ? ' of your topics, in an external registry' : ''
  return (
    <Page title="Schemas" subtitle={page.data && plural(page.data.total, 'subject') + scope}>
      <div class="toolbar">
        <SearchField label="Search subjects" value={list.search} onValue={(it) => list.set('search', it)} />
      </div>
      <Loaded of={page}>
        {({ subjects, total }) => (
          <>
            <Card flush>
              <Table
                label="Subjects"
                rows={subjects}
                rowKey={(it) => it.subject}
                empty={
                  list.search === '' ? (
                    <Empty title="No subjects">
                      Add one with <code>odradek schema register</code>. Subjects that you may not describe are not listed.
                    </Empty>
                  ) : (
                    'No subject matches'
                  )
                }
                columns={[
                  {
                    header: 'Subject',
                    cell: (it) => (
                      <a href={href(['schemas', it.subject])}>
                        <Text value={it.subject} />
                      </a>
                    ),
                  },
                  { header: 'Format', cell: ({ latest }) => (latest === null ? 'Unknown' : schemaTypeNames[latest.type]) },
                  { header: 'Version', numeric: true, cell: (it) => it.latest?.version },
                  { header: 'Schema id', numeric: true, wide: true, cell: (it) => it.latest?.id },
                ]}
              />
            </Card>
            <Pager list={list} total={total} />
          </>
        )}
      </Loaded>
    </Page>
  )
}
