import type { ComponentChildren } from 'preact'
import { useErrorBoundary } from 'preact/hooks'
import { href, matchRoute, useRoutePath } from '../lib/router.ts'
import { Card, Empty, ErrorState, Page } from '../ui/index.ts'
import { routes } from '../views.tsx'

function NotFound() {
  const action = (
    <a class="button" href={href([])}>
      Go to the overview
    </a>
  )
  return (
    <Page title="Page not found">
      <Card>
        <Empty title="The console has no page at this address" action={action} />
      </Card>
    </Page>
  )
}

/** Keeps the navigation usable if a view throws. */
function Boundary({ children }: { children: ComponentChildren }) {
  const [error, reset]: [unknown, () => void] = useErrorBoundary(reportError)
  return error instanceof Error ? <ErrorState error={error} onRetry={reset} /> : <>{children}</>
}

export function CurrentView() {
  const pathname = useRoutePath()
  const match = matchRoute(routes, pathname)
  if (match === undefined) return <NotFound />
  const View = match.route.view
  return (
    <Boundary key={pathname}>
      <View params={match.params} />
    </Boundary>
  )
}
