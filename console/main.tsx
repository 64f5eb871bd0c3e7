import './styles/tokens.css'
import './styles/base.css'
import './styles/components.css'
import { render } from 'preact'
import { App } from './layout/app.tsx'
import { interceptLinks } from './lib/router.ts'
import { watchSession } from './lib/session.ts'

interceptLinks()
watchSession()
render(<App />, document.body)
