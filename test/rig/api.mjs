// A client of a node's HTTP API. It checks every successful response and every event against the declaration of its route.
import assert from 'node:assert/strict'
import * as v from 'valibot'
import { apiRoutes } from '../../dist/admin/http/api/routes.js'

const eventTimeoutMs = 30_000

/** @param {string} method @param {string} path */
function routeOf(method, path) {
  const [pathname] = path.split('?')
  const route = apiRoutes.find((it) => it.method === method && new RegExp(`^${it.path.replace(/\{\w+\}/g, '[^/]+')}$`).test(pathname ?? ''))
  assert.ok(route, `${method} ${path} is not declared`)
  return route
}

/** @param {v.GenericSchema | undefined} schema @param {unknown} value @param {string} what */
function assertShape(schema, value, what) {
  assert.ok(schema, `${what} is not declared`)
  const { issues } = v.safeParse(schema, value)
  assert.ok(issues === undefined, `${what} differs from its declaration: ${issues && v.summarize(issues)}`)
}

/** @param {string | null | undefined} httpUrl @param {Record<string, string>} [headers] sent with every request */
export function apiOf(httpUrl, headers = {}) {
  /** @param {string} method @param {string} path @param {unknown} [content] @returns {Promise<{ status: number, body: any, headers: Headers }>} */
  async function request(method, path, content) {
    const response = await fetch(`${httpUrl}/api/v1${path}`, {
      method,
      headers: { ...(content === undefined ? {} : { 'Content-Type': 'application/json' }), ...headers },
      ...(content === undefined ? {} : { body: JSON.stringify(content) }),
    })
    const body = await response.json()
    if (response.ok) {
      const route = routeOf(method, path)
      assertShape(/[?&]dryRun=true/.test(path) ? route.impact : route.response, body, `The response to ${method} ${path}`)
    }
    return { status: response.status, body, headers: response.headers }
  }

  /** @param {string} path */
  async function get(path) {
    const { status, body } = await request('GET', path)
    assert.equal(status, 200, `GET ${path}: ${JSON.stringify(body)}`)
    return body
  }

  async function events(path = '/events') {
    const closer = new AbortController()
    const response = await fetch(`${httpUrl}/api/v1${path}`, { headers, signal: closer.signal })
    if (!response.ok || response.body === null) assert.fail(`GET ${path}: ${await response.text()}`)
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader()
    let text = ''

    /** The next event, or null at the end of the stream. @returns {Promise<{ name: string, data: any } | null>} */
    async function read() {
      for (;;) {
        const match = /^event: (.*)\ndata: ([^\n]*)\n\n/m.exec(text)
        if (match !== null) {
          text = text.slice(match.index + match[0].length)
          const event = { name: match[1] ?? '', data: JSON.parse(match[2] ?? '') }
          if (event.name !== 'failure') assertShape(routeOf('GET', path).events?.[event.name], event.data, `Event ${event.name}`)
          return event
        }
        const { done, value } = await reader.read()
        if (done) return null
        text += value
      }
    }

    /** Skips events until one matches, and returns its data. @param {string} name @param {(data: any) => boolean} [matches] */
    async function next(name, matches = () => true) {
      const timer = setTimeout(() => closer.abort(new Error(`No matching ${name} event arrived.`)), eventTimeoutMs)
      try {
        for (;;) {
          const event = await read()
          assert.ok(event !== null, `The stream ended before a matching ${name} event.`)
          if (event.name === name && matches(event.data)) return event.data
          assert.notEqual(event.name, 'failure', JSON.stringify(event.data))
        }
      } finally {
        clearTimeout(timer)
      }
    }
    return { read, next, close: () => closer.abort() }
  }

  return { request, get, events }
}
