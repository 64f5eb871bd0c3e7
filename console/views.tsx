// The views and their URLs. The first matching path wins, and the navigation follows this order.
import type { Route } from './lib/router.ts'
import { TimelineView } from './views/timeline.tsx'
import { GroupView } from './views/group.tsx'
import { GroupsView } from './views/groups.tsx'
import { TopicView } from './views/topic.tsx'
import { TopicsView } from './views/topics.tsx'
import { Overview } from './views/overview.tsx'
import { MaintenanceView } from './views/maintenance.tsx'
import { MirrorsView } from './views/mirrors.tsx'

export const routes: readonly Route[] = [
  // Overview
  { path: '/', view: Overview, nav: 'Overview' },

  // Timeline
  { path: '/timeline', view: TimelineView, nav: 'Timeline' },

  // Topics
  { path: '/topics', view: TopicsView, nav: 'Topics' },
  { path: '/topics/:topic', view: TopicView },
  { path: '/topics/:topic/groups', view: TopicView },
  { path: '/topics/:topic/configuration', view: TopicView },

  // Messages
  { path: '/topics/:topic/messages', view: TopicView },

  // Groups
  { path: '/groups', view: GroupsView, nav: 'Groups' },
  { path: '/groups/:groupId', view: GroupView },

  // Mirroring
  { path: '/mirrors', view: MirrorsView, nav: 'Mirroring' },

  // Maintenance
  { path: '/maintenance', view: MaintenanceView, nav: 'Maintenance' },
]
