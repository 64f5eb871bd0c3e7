import type { AclBinding } from '../../../src/admin/acl-bindings.ts'
import type { AclImpact } from '../../../src/admin/http/api/acls.ts'
import { Badge, type Column, Table, Text, Warnings } from '../../ui/index.ts'

/** TRANSACTIONAL_ID becomes "Transactional id". */
export const inWords = (name: string): string => name.charAt(0) + name.slice(1).toLowerCase().replaceAll('_', ' ')

function Resource({ resourceType, patternType, resourceName }: AclBinding) {
  const type = inWords(resourceType)
  if (resourceType === 'CLUSTER') return <>{type}</>
  if (patternType === 'LITERAL' && resourceName === '*') return <>Every {type.toLowerCase()}</>
  return (
    <>
      {type} {patternType === 'PREFIXED' && 'prefix '}
      <code>
        <Text value={resourceName} />
      </code>
    </>
  )
}

export const aclKey = (acl: AclBinding): string => JSON.stringify(acl)

export const aclColumns: readonly Column<AclBinding>[] = [
  {
    header: 'Principal',
    sort: (it) => it.principal,
    cell: (it) => (
      <>
        <Text value={it.principal} />
        {it.host !== '*' && (
          <span class="muted">
            {' '}
            from <Text value={it.host} />
          </span>
        )}
      </>
    ),
  },
  {
    header: 'Operation',
    sort: (it) => it.permission + it.operation,
    cell: (it) => (
      <>
        <Badge tone={it.permission === 'DENY' ? 'bad' : 'ok'}>{inWords(it.permission)}</Badge> {inWords(it.operation)}
      </>
    ),
  },
  { header: 'Resource', sort: (it) => it.resourceType + it.resourceName, cell: (it) => <Resource {...it} /> },
]

export function AclChanges({ acls, warnings }: AclImpact) {
  return (
    <>
      <Table label="Changes" rows={acls} rowKey={aclKey} columns={aclColumns} />
      <Warnings warnings={warnings} />
    </>
  )
}
