// The views and their URLs. The first matching path wins, and the navigation follows this order.
import type { Route } from './lib/router.ts'
import { TimelineView } from './views/timeline.tsx'

export const routes: readonly Route[] = [
  // Overview

  // Timeline
  { path: '/timeline', view: TimelineView, nav: 'Timeline' },

  // Topics

  // Messages

  // Groups

  // Maintenance
]
