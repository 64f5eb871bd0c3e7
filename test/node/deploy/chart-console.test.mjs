// @tier integration
// @needs little-cpu
// The chart's settings for a published console.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { newProblems } from '../../../dist/cli/kubernetes/guard/pod-settings.js'
import { without } from '../../rig/peers.mjs'
import { render } from './charts.mjs'

describe('the chart', { skip: without('helm') }, () => {
  const oidc = { enabled: true, issuer: 'https://login.example/', audience: 'kafka', clientId: 'console', adminGroup: '/ops' }
  const secured = { tls: { enabled: true }, auth: { enabled: true } }
  const values = { ...secured, oidc, ingress: { enabled: true, host: 'console.example' } }
  const withSecret = { ...values, oidc: { ...oidc, existingSecret: 'provider' } }
  const containerOf = (given) => render(given).find((it) => it.kind === 'StatefulSet').spec.template.spec.containers[0]
  const variableOf = (container, name) => container.env.find((it) => it.name === `KAFKA_ODRADEK_${name}`)

  test("adds the Ingress's host to the public hosts", () => {
    const container = containerOf({ ...values, config: { 'odradek.http.public.hosts': 'other' } })
    assert.equal(variableOf(container, 'HTTP_PUBLIC_HOSTS').value, 'other,console.example')
    assert.equal(variableOf(containerOf(secured), 'HTTP_PUBLIC_HOSTS'), undefined)
  })

  test('takes the client secret from a Secret, and the guard accepts that update', () => {
    const [before, after] = [containerOf(values), containerOf(withSecret)]
    assert.equal(variableOf(before, 'CONSOLE_OIDC_CLIENT_SECRET'), undefined)
    assert.deepEqual(variableOf(after, 'CONSOLE_OIDC_CLIENT_SECRET').valueFrom, {
      secretKeyRef: { name: 'provider', key: 'client-secret' },
    })
    assert.deepEqual(newProblems(after, [before]), [])
  })

  test('refuses a client secret that would have no effect', () => {
    assert.throws(() => render({ ...withSecret, config: { 'odradek.console.oidc.client.secret': 'a' } }), /contradicts/)
  })
})
