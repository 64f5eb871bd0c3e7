import { useState } from 'preact/hooks'
import type { LoginMethod, SessionView } from '../../src/admin/http/access/session-view.ts'
import { toApiError } from '../lib/api.ts'
import { movedFrom } from '../lib/dev-cluster.ts'
import { visible } from '../lib/format.ts'
import { logIn, signOnProblem, startSignOn } from '../lib/session.ts'
import { useStore } from '../lib/store.ts'
import { Button, Card, Notice, Page, Segmented, TextField } from '../ui/index.ts'
import { LogoutNotices } from './login-notices.tsx'

const LABELS: Readonly<Record<LoginMethod, string>> = { password: 'SASL user', token: 'OAuth' }

export function Login({ view: { methods, signOn, reason } }: { view: SessionView }) {
  const problem = useStore(signOnProblem) ?? signOn?.problem
  const failedNode = useStore(movedFrom)
  const [method, setMethod] = useState(methods[0] ?? 'password')
  const [username, setUsername] = useState('')
  const [password, setPassword] = useState('')
  const [token, setToken] = useState('')
  const [busy, setBusy] = useState(false)
  const [error, setError] = useState<string>()
  const submit = (event: Event) => {
    event.preventDefault()
    setBusy(true)
    setError(undefined)
    logIn(method === 'token' ? { token: token.trim() } : { username, password }).catch((thrown: unknown) => {
      setError(toApiError(thrown).message)
      setBusy(false)
    })
  }
  return (
    <div class="login">
      <Page title="Log in" subtitle={`${signOn ? '' : 'Use your Kafka credentials. '}Your ACLs decide what you can see and change.`}>
        <LogoutNotices />
        {failedNode !== undefined && (
          <Notice title={`Node ${failedNode} is not available, so this page has moved to ${location.host}.`}>
            A login belongs to one address, so log in again with the same user and password.
          </Notice>
        )}
        {reason && <Notice>{visible(reason)}</Notice>}
        {problem && <Notice tone="bad">{visible(problem)}</Notice>}
        {signOn && (
          <Button variant="primary" onClick={startSignOn}>
            Use single sign-on
          </Button>
        )}
        <Card>
          <form class="stack" onSubmit={submit}>
            {methods.length > 1 && (
              <Segmented
                label="Method"
                value={method}
                onValue={setMethod}
                options={methods.map((value) => ({ value, label: LABELS[value] }))}
              />
            )}
            {method === 'token' ? (
              <TextField key="token" label="Access token" type="password" value={token} onValue={setToken} required autofocus />
            ) : (
              <>
                <TextField label="User name" autocomplete="username" value={username} onValue={setUsername} required autofocus />
                <TextField
                  label="Password"
                  type="password"
                  autocomplete="current-password"
                  value={password}
                  onValue={setPassword}
                  required
                />
              </>
            )}
            {error !== undefined && <Notice tone="bad">{visible(error)}</Notice>}
            <Button type="submit" variant={signOn ? undefined : 'primary'} busy={busy}>
              Log in
            </Button>
          </form>
        </Card>
      </Page>
    </div>
  )
}
