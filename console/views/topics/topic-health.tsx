import { count } from '../../lib/format.ts'
import { Badge } from '../../ui/index.ts'

export function TopicHealth({ offline, underReplicated }: { readonly offline: number; readonly underReplicated: number }) {
  if (offline + underReplicated === 0) return <Badge tone="ok">In sync</Badge>
  return (
    <span class="row">
      {offline > 0 && <Badge tone="bad">{count(offline)} offline</Badge>}
      {underReplicated > 0 && <Badge tone="warn">{count(underReplicated)} under-replicated</Badge>}
    </span>
  )
}
