// The views and their URLs. The first matching path wins, and the navigation follows this order.
import type { Route } from './lib/router.ts'

export const routes: readonly Route[] = [
  // Overview

  // Timeline

  // Topics

  // Messages

  // Groups

  // Maintenance
]
