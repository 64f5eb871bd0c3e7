// Calls a schema registry over HTTP or HTTPS.
import { once } from 'node:events'
import http from 'node:http'
import https from 'node:https'
import { json } from 'node:stream/consumers'

/** The body that registers an Avro schema, which differs for each name. @param {string} name */
export const schemaNamed = (name) => ({ schema: JSON.stringify({ type: 'fixed', name, size: 1 }) })

/** @param {string} url @param {Omit<import('node:https').RequestOptions, 'headers'> & { headers?: Record<string, string> }} [options] */
export function registryAt(url, options = {}) {
  /** @param {string} method @param {string} path @param {object} [body] @returns {Promise<{ status: number, headers: any, body: any }>} */
  const call = async (method, path, body) => {
    const headers = { 'content-type': 'application/vnd.schemaregistry.v1+json', ...options.headers }
    const request = (url.startsWith('https') ? https : http).request(url + path, { ...options, method, headers })
    const [response] = await once(request.on('error', () => {}).end(JSON.stringify(body)), 'response')
    return { status: response.statusCode, headers: response.headers, body: await json(response) }
  }
  return {
    call,
    get: (path) => call('GET', path),
    register: (topic) => call('POST', `/subjects/${topic}-value/versions`, schemaNamed(topic)),
  }
}
