import { useEffect } from 'preact/hooks'
import { openEvents } from '../lib/events.ts'
import { useLocation } from '../lib/router.ts'
import { Tabs } from '../ui/index.ts'
import { routes } from '../views.tsx'
import { CurrentView } from './current-view.tsx'
import { Frame } from './frame.tsx'

function Navigation() {
  const section = `/${useLocation().pathname.split('/')[1] ?? ''}`
  const tabs = routes.flatMap(({ nav, path }) => (nav === undefined ? [] : [{ label: nav, href: path, current: path === section }]))
  return <Tabs label="Views" tabs={tabs} />
}

export function App() {
  useEffect(openEvents, [])
  return (
    <Frame nav={<Navigation />}>
      <CurrentView />
    </Frame>
  )
}
