import type { Subject, SubjectSchema } from '../../../src/admin/http/api/subjects.ts'
import { apiPath } from '../../lib/api.ts'
import { useData } from '../../lib/data.ts'
import { plural, visible } from '../../lib/format.ts'
import { href, useQueryParam, type ViewProps } from '../../lib/router.ts'
import { Card, CopyButton, Loaded, Page, SelectField, Table, Text } from '../../ui/index.ts'
import { schemaTypeNames } from '../messages/field.tsx'
import { Difference } from './difference.tsx'
import { schemaLines } from './schema-lines.ts'
import './schemas.css'

export function SubjectView({ params: { subject: name } }: ViewProps<'subject'>) {
  const subject = useData<Subject>(apiPath('subjects', name))
  const { data } = subject
  return (
    <Page
      title={name}
      crumbs={[{ label: 'Schemas', href: href(['schemas']) }]}
      subtitle={data && `${plural(data.versions.length, 'version')}, compatibility ${data.compatibility ?? 'unknown'}`}
      actions={
        data?.topic && (
          <a class="button" href={href(['topics', data.topic, 'messages'])}>
            Messages
          </a>
        )
      }
    >
      <Loaded of={subject}>{({ versions }) => <Versions subject={name} versions={versions} />}</Loaded>
    </Page>
  )
}

function Versions({ subject, versions }: { subject: string; versions: readonly number[] }) {
  const latest = versions.at(-1)
  const [chosen, setVersion] = useQueryParam('version')
  const version = chosen || String(latest)
  const [compared, setCompared] = useQueryParam('compare', String(versions.findLast((it) => it < Number(version)) ?? 'none'))
  const isComparing = compared !== 'none'
  const shown = useData<SubjectSchema>(apiPath('subjects', subject, 'versions', version))
  const other = useData<SubjectSchema>(isComparing ? apiPath('subjects', subject, 'versions', compared) : undefined)
  const options = versions.toReversed().map((it) => ({ value: String(it), label: it === latest ? `${it} (latest)` : String(it) }))
  return (
    <>
      <div class="toolbar">
        <SelectField label="Version" value={version} onValue={setVersion} options={options} />
        {versions.length > 1 && (
          <SelectField
            label="Compare with"
            value={compared}
            onValue={setCompared}
            options={[{ value: 'none', label: 'None' }, ...options]}
          />
        )}
      </div>
      <Loaded of={shown}>
        {(it) => (
          <>
            {isComparing && <Loaded of={other}>{(from) => <Difference from={from} to={it} />}</Loaded>}
            <Card
              title="Schema"
              subtitle={`Version ${it.version}, ${schemaTypeNames[it.type]}, id ${it.id}`}
              actions={<CopyButton text={it.schema} />}
              flush
            >
              <pre class="schema-text" tabIndex={0}>
                {visible(schemaLines(it).join('\n'), { multiline: true })}
              </pre>
            </Card>
            {it.references.length > 0 && <References references={it.references} />}
          </>
        )}
      </Loaded>
    </>
  )
}

function References({ references }: Pick<SubjectSchema, 'references'>) {
  return (
    <Card title="References" flush>
      <Table
        label="References"
        rows={references}
        rowKey={(it) => it.name}
        columns={[
          { header: 'Name', cell: (it) => <Text value={it.name} /> },
          {
            header: 'Subject',
            cell: (it) => (
              <a href={href(['schemas', it.subject], it.version < 0 ? {} : { version: String(it.version) })}>
                <Text value={it.subject} />
              </a>
            ),
          },
          { header: 'Version', numeric: true, cell: (it) => (it.version < 0 ? 'latest' : it.version) },
        ]}
      />
    </Card>
  )
}
