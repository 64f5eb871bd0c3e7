// A minimal client of the Kubernetes API, for commands that run in a pod with its service account.
import { readFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { request } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { messageOf } from '../../base/log-text.ts'
import type { Millis } from '../../base/units.ts'
import { trustOptions } from '../../node/tls/trust-options.ts'

const requestTimeoutMs: Millis = 30_000
const defaultAccountDirectory = '/var/run/secrets/kubernetes.io/serviceaccount'

export interface ObjectMeta {
  readonly name: string
  readonly resourceVersion?: string
  readonly labels?: Readonly<Record<string, string>>
  readonly annotations?: Readonly<Record<string, string>>
}

/** Paths are absolute, such as `/api/v1/nodes/a`. Every method rejects with KubernetesError, and none retries. */
export interface KubernetesApi {
  /** The pod's own. */
  readonly namespace: string
  /** Null if the object does not exist. */
  get<T>(path: string): Promise<T | null>
  /** `path` is the collection or subresource. Status 409 means that the object exists. */
  create(path: string, object: object): Promise<void>
  /** A JSON merge patch (RFC 7386). With `metadata.resourceVersion`, status 409 means that the object has changed. */
  patch(path: string, changes: object): Promise<void>
  /** `options` are DeleteOptions. Status 409 means that a precondition failed. */
  delete(path: string, options: object): Promise<void>
}

export class KubernetesError extends Error {
  override readonly name = 'KubernetesError'
  /** The HTTP status, or null without a response. */
  readonly status: number | null

  constructor(status: number | null, message: string) {
    super(message)
    this.status = status
  }
}

/** ODRADEK_SERVICE_ACCOUNT_DIR names another directory with `token`, `ca.crt` and `namespace`. @throws KubernetesError outside a pod */
export function inClusterApi(env: NodeJS.ProcessEnv = process.env): KubernetesApi {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port, ODRADEK_SERVICE_ACCOUNT_DIR: directory } = env
  if (!host || !port) throw new KubernetesError(null, 'KUBERNETES_SERVICE_HOST or its port is not set. Run this command in a pod.')

  function read(name: string): string {
    try {
      return readFileSync(join(directory ?? defaultAccountDirectory, name), 'utf8').trim()
    } catch (error) {
      throw new KubernetesError(null, `Cannot read the pod's service account: ${messageOf(error)}. Mount its token.`)
    }
  }

  async function send(method: 'GET' | 'POST' | 'PATCH' | 'DELETE', path: string, body?: object): Promise<string | null> {
    // The kubelet replaces the token before it expires, so each request reads it again.
    const headers = {
      authorization: `Bearer ${read('token')}`,
      'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
      // Node does not frame the body of a DELETE by itself.
      ...(body && { 'content-length': Buffer.byteLength(JSON.stringify(body)) }),
    }
    const trust = trustOptions(read('ca.crt'))
    const options = { host, port, method, path, headers, ...trust, agent: false, signal: AbortSignal.timeout(requestTimeoutMs) }
    const { status, content } = await new Promise<IncomingMessage>((resolve, reject) => {
      request(options, resolve).on('error', reject).end(JSON.stringify(body))
    })
      .then(async (response) => ({ status: response.statusCode ?? 0, content: await text(response) }))
      .catch((error: unknown) => {
        throw new KubernetesError(null, `The Kubernetes API at ${host}:${port} did not respond to ${method} ${path}: ${messageOf(error)}`)
      })
    if (status >= 200 && status < 300) return content
    if (status === 404 && method === 'GET') return null
    throw new KubernetesError(status, `The Kubernetes API refused ${method} ${path} with status ${status}: ${reasonOf(content)}`)
  }

  return {
    namespace: read('namespace'),
    get: async <T>(path: string) => JSON.parse((await send('GET', path)) ?? 'null') as T | null,
    create: async (path, object) => {
      await send('POST', path, object)
    },
    patch: async (path, changes) => {
      await send('PATCH', path, changes)
    },
    delete: async (path, options) => {
      await send('DELETE', path, options)
    },
  }
}

/** The API server responds with a Status object, but a proxy may not. */
function reasonOf(content: string): string {
  try {
    return (JSON.parse(content) as { readonly message?: string }).message ?? content
  } catch {
    return content.trim()
  }
}
