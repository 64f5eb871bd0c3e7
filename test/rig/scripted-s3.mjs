// An S3 store whose server, on the loopback, follows a script of responses.
import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import { buffer } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { objectStoreSettings } from '../../dist/config/object-store-settings.js'
import { S3Store } from '../../dist/node/object-store/s3-store.js'
import { SystemClock } from '../../dist/node/system/clock.js'
import { temporaryDirectory } from './processes.mjs'

export const bytes = Buffer.from('0123456789')
export const md5 = createHash('md5').update(bytes).digest()
const credentials = { source: 'keys', accessKeyId: 'id', secretAccessKey: 'secret' }
export const defaults = { ...objectStoreSettings(new Map([['odradek.remote.storage.url', 's3://b']])).s3, credentials }

export const reply =
  (body, status = 200, headers = {}) =>
  (response) =>
    response.writeHead(status, headers).end(body)
export const error = (status, code, more = '') => reply(`<Error><Code>${code}</Code>${more}</Error>`, status)
export const etag = (value) => reply('', 200, { etag: `"${value}"` })
export const stored = (response, { body }) => etag(createHash('md5').update(body).digest('hex'))(response)
export const hang = () => {}
/** STS's response to `action`. @param {Record<string, string>} fields */
export function stsDocument(action, fields) {
  const elements = Object.entries(fields).map(([name, it]) => `<${name}>${it}</${name}>`)
  return `<${action}Response><${action}Result><Credentials>${elements.join('')}</Credentials></${action}Result></${action}Response>`
}

/** Uses one step per request, and repeats the last. */
export async function serve(t, steps, tls) {
  const requests = []
  const server = tls === undefined ? createServer() : createTlsServer(tls)
  async function respond(request, response) {
    const { method, url, headers, socket } = request
    const seen = { method, url, headers, port: socket.remotePort, body: String(await buffer(request).catch(() => '')) }
    steps[Math.min(requests.push(seen), steps.length) - 1](response, seen)
  }
  server.on('request', (request, response) => void respond(request, response))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  return { server, requests, endpoint: `http${tls === undefined ? '' : 's'}://127.0.0.1:${server.address().port}` }
}

export async function storeOn(t, steps, { s3, tls, budget, stallTimeoutMs = 30_000, environment = {}, clock = new SystemClock() } = {}) {
  const { requests, endpoint } = await serve(t, steps, tls)
  const warnings = []
  const log = { write: (_level, _event, message) => warnings.push(message) }
  const store = new S3Store({ url: 's3://b/p', stallTimeoutMs, s3: { ...defaults, ...s3, endpoint } }, { environment, clock, budget, log })
  t.after(() => store.close())
  return { store, requests, endpoint, warnings }
}

/** Reads an object in a process that has only the variables of `environment`, and by default an empty home directory. */
export async function readInChild(s3, environment, { reads = 1 } = {}) {
  const script = `
    const { openObjectStore } = await import('${new URL('../../dist/node/object-store/open.js', import.meta.url).href}')
    const store = await openObjectStore({ url: 's3://b', s3: JSON.parse(process.argv[1]) })
    for (let at = 0; at < ${reads}; at += 1) process.stdout.write(await store.get('a'))
    store.close()`
  const env = { HOME: temporaryDirectory('home'), ...environment }
  const args = ['--input-type=module', '-e', script, JSON.stringify({ ...defaults, ...s3 })]
  return (await promisify(execFile)(process.execPath, args, { env })).stdout
}
