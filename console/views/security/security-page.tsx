import type { ComponentChildren } from 'preact'
import { href } from '../../lib/router.ts'
import { Page, Tabs } from '../../ui/index.ts'

interface SecurityPageProps {
  readonly title: 'Users' | 'ACLs'
  readonly actions: ComponentChildren
  readonly children: ComponentChildren
}

export function SecurityPage({ title, actions, children }: SecurityPageProps) {
  const tabs = [
    { label: 'Users', href: href(['security']) },
    { label: 'ACLs', href: href(['security', 'acls']) },
  ]
  return (
    <Page title={title} actions={actions}>
      <Tabs label="Security" tabs={tabs.map((it) => ({ ...it, current: it.label === title }))} />
      {children}
    </Page>
  )
}
