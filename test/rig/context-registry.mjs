// A schema registry in memory that resolves contexts as Confluent's source does: getSchemaKeyUsingContexts, getUsingContexts and ContextFilter.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'

/** @typedef {{ name: string, subject: string, version: number }} Reference */
/** @typedef {{ subject: string, id: number, schema: string, references?: Reference[], guid?: string }} Version each subject has one */

/** @param {string} subject */
const contextOf = (subject) => /^:\.[^:]+:/.exec(subject)?.[0] ?? ''

/** @param {Version[]} initial @param {{ namesSubjects?: boolean }} [options] older releases name no subject in the response for an id */
export async function startContextRegistry(initial, { namesSubjects = true } = {}) {
  const versions = [...initial]
  /** @type {string[]} */
  const requests = []

  /** An unqualified subject of the default context wins over those of other contexts. @param {Version[]} among @param {string} name */
  const withSubject = (among, name) =>
    among.find((it) => it.subject === name) ?? among.find((it) => it.subject === contextOf(it.subject) + name)

  /** @param {number} id @param {string} name */
  function withId(id, name) {
    const all = versions.filter((it) => it.id === id)
    const inContext = all.find((it) => contextOf(it.subject) === contextOf(name))
    if (name === contextOf(name)) return inContext
    return withSubject(all, name) ?? (contextOf(name) === '' ? inContext : undefined)
  }

  /** @param {string} subject @param {any} body */
  function register(subject, { schema, references }) {
    const id = Math.max(0, ...versions.filter((it) => contextOf(it.subject) === contextOf(subject)).map((it) => it.id)) + 1
    versions.push({ subject, id, schema, references })
    return { id }
  }

  /** @param {string} kind @param {string} id @param {string | undefined} detail @param {string} name */
  function describeId(kind, id, detail, name) {
    const found = kind === 'ids' ? withId(Number(id), name) : versions.find((it) => it.guid === id)
    if (found === undefined) return undefined
    if (detail === 'versions') return [{ subject: found.subject, version: 1 }]
    if (detail === 'ids')
      return versions.filter((it) => it.guid === id).map((it) => ({ id: it.id, context: contextOf(it.subject).slice(1, -1) || '.' }))
    return { schema: found.schema, references: found.references, ...(namesSubjects && name !== '' && { subject: found.subject }) }
  }

  /** @param {import('node:http').IncomingMessage} request */
  async function respond(request) {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://registry')
    const [, context, path = ''] = /^(?:\/contexts\/([^/]+))?\/(.*)$/.exec(pathname) ?? []
    const qualified = (/** @type {string} */ name) => (context === undefined || contextOf(name) !== '' ? name : `:${context}:${name}`)
    const [root, name = '', part = '', detail] = path.split('/').map(decodeURIComponent)
    if (root === 'schemas') return describeId(name, part, detail, qualified(searchParams.get('subject') ?? ''))
    if (root !== 'subjects') return undefined
    if (name === '') return versions.map((it) => it.subject).filter((it) => it.startsWith(qualified('')))
    /** @type {any} */
    const body = request.method === 'POST' ? await json(request) : undefined
    if (body !== undefined && part === 'versions') return register(qualified(name), body)
    const found = withSubject(
      versions.filter((it) => body === undefined || it.schema === body.schema),
      qualified(name),
    )
    return found && { ...found, version: 1 }
  }

  const server = createServer((request, response) => {
    requests.push(decodeURIComponent(request.url ?? ''))
    void respond(request).then((body) => response.writeHead(body ? 200 : 404).end(JSON.stringify(body ?? { error_code: 40403 })))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address())
  return { url: `http://127.0.0.1:${port}`, versions, requests, stop: () => server.close().closeAllConnections() }
}
