import type { SessionView } from '../../src/admin/http/access/session-view.ts'
import { useEffect, useState } from 'preact/hooks'
import type { ClusterOverview } from '../../src/admin/http/api/cluster.ts'
import { toApiError } from '../lib/api.ts'
import { watchDevCluster } from '../lib/dev-cluster.ts'
import { ClusterContext, ClusterNameContext, verdictOf } from '../lib/cluster.ts'
import { useData } from '../lib/data.ts'
import { connection, openEvents, POLL_MS, streamLimit } from '../lib/events.ts'
import { href, useRoutePath } from '../lib/router.ts'
import { loadSession, logOut, session, sessionError } from '../lib/session.ts'
import { useStore } from '../lib/store.ts'
import { collectThroughput } from '../lib/throughput.ts'
import { Badge, Button, Card, Empty, ErrorState, Loading, Notice, Page, Tabs, ToneIcon } from '../ui/index.ts'
import { LateOutcomes } from '../ui/late-outcomes.tsx'
import { routes } from '../views.tsx'
import { MovedNotice } from '../views/dev-controls.tsx'
import { Account } from './account.tsx'
import { CurrentView } from './current-view.tsx'
import { Frame } from './frame.tsx'
import { Login } from './login.tsx'
import { LoginNotices } from './login-notices.tsx'
import { visible } from '../lib/format.ts'

function Navigation() {
  const section = `/${useRoutePath().split('/')[1] ?? ''}`
  const tabs = routes.flatMap(({ nav, path, needs }) =>
    nav === undefined ? [] : [{ label: nav, href: href([path.slice(1)]), current: path === section, needs }],
  )
  return <Tabs label="Views" tabs={tabs} />
}

const LIVE = {
  open: ['ok', 'Live'],
  polling: ['warn', 'Polling'],
  connecting: ['neutral', 'Connecting'],
  lost: ['bad', 'Disconnected'],
} as const

/** A lost quorum or an unreachable broker changes no metadata, so only asking again reveals it. */
const CLUSTER_POLL_MS = 2000

function ClusterStatus({ cluster }: { cluster: ClusterOverview }) {
  const { tone, label } = verdictOf(cluster)
  return (
    <a href={href([])} aria-label={`Cluster status: ${label}`}>
      <Badge tone={tone}>
        <ToneIcon tone={tone} />
        {label}
      </Badge>
    </a>
  )
}

function StaleView({ cluster: { quorum, view } }: { cluster: ClusterOverview }) {
  return (
    <Notice
      tone="warn"
      title={quorum.isAvailable ? `Node ${view.nodeId} has no contact with the active controller.` : 'The metadata quorum is lost.'}
    >
      The page shows this node's view (node {view.nodeId}), which may be out of date.
    </Notice>
  )
}

function Console({ view }: { view: SessionView }) {
  useEffect(openEvents, [])
  useEffect(watchDevCluster, [])
  useEffect(collectThroughput, [])
  const cluster = useData<ClusterOverview>('/cluster', {
    query: { includeQueueParts: false },
    refreshOn: ['metadata'],
    everyMs: CLUSTER_POLL_MS,
  })
  const name = useData<{ name: string | null }>('/cluster/name', { refreshOn: ['metadata'] }).data?.name
  const state = useStore(connection)
  const limit = useStore(streamLimit)
  const [logoutError, setLogoutError] = useState<string>()
  const [tone, label] = LIVE[state]
  const status = (
    <>
      {state !== 'lost' && cluster.data && <ClusterStatus cluster={cluster.data} />}
      <span class={`live tone-${tone}`}>{label}</span>
      {view.user !== null && view.access === 'logged-in' && (
        <>
          <Account name={view.displayName ?? view.user} />
          <Button small variant="quiet" onClick={() => void logOut().catch((error: unknown) => setLogoutError(toApiError(error).message))}>
            Log out
          </Button>
        </>
      )}
    </>
  )
  return (
    <ClusterNameContext.Provider value={name ? visible(name) : null}>
      <Frame nav={<Navigation />} status={status}>
        <LoginNotices view={view} />
        {state === 'lost' && (
          <Notice tone="bad" title={`The connection to ${location.host} is lost.`}>
            The page shows the last known state, and reconnects when the node responds. Every other broker also serves the console.
          </Notice>
        )}
        {state === 'polling' && <Notice title={`This page refreshes every ${POLL_MS / 1000} seconds instead of live.`}>{limit}</Notice>}
        {state !== 'lost' && cluster.data?.view.isStale && <StaleView cluster={cluster.data} />}
        {logoutError !== undefined && (
          <Notice tone="bad" title="You are still logged in.">
            {logoutError}
          </Notice>
        )}
        {view.readOnly && <Notice tone="neutral" title="This console is read-only." />}
        <MovedNotice />
        <LateOutcomes />
        <ClusterContext.Provider value={cluster}>
          <CurrentView />
        </ClusterContext.Provider>
      </Frame>
    </ClusterNameContext.Provider>
  )
}

export function App() {
  const view = useStore(session)
  const error = useStore(sessionError)
  if (view === undefined) return <Frame>{error === undefined ? <Loading /> : <ErrorState error={error} onRetry={loadSession} />}</Frame>
  if (view.access === 'open' || view.access === 'logged-in') return <Console key={view.user} view={view} />
  return (
    <Frame>
      {view.access === 'login-required' ? (
        <Login view={view} />
      ) : (
        <Page title="Access refused">
          <Card>
            <Empty title="This node does not serve the console to you">{view.reason}</Empty>
          </Card>
        </Page>
      )}
    </Frame>
  )
}
