import { Page } from '../ui/index.ts'
import { GroupList } from './groups/group-list.tsx'

export function GroupsView() {
  return (
    <Page title="Groups">
      <GroupList />
    </Page>
  )
}
