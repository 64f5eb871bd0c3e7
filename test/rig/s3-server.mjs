// A real S3 server (MinIO) on the loopback, with one empty bucket. Guard its tests with `skip: without('minio')`.
import { once } from 'node:events'
import { join } from 'node:path'
import aws4 from 'aws4'
import { minioBinary } from './peers.mjs'
import { freePorts, spawnBound, temporaryDirectory, until } from './processes.mjs'

const credentials = { accessKeyId: 'test-user', secretAccessKey: 'test-password' }
const bucket = 'odradek'

export async function startS3Server() {
  const home = temporaryDirectory('s3')
  const [port] = await freePorts(1)
  const host = `127.0.0.1:${port}`
  const env = {
    PATH: process.env.PATH,
    HOME: home,
    MINIO_ROOT_USER: credentials.accessKeyId,
    MINIO_ROOT_PASSWORD: credentials.secretAccessKey,
    MINIO_BROWSER: 'off',
    MINIO_UPDATE: 'off',
  }
  /** @type {import('node:child_process').ChildProcess} */
  let child
  const signedUrl = (method, path) => `http://${host}${aws4.sign({ service: 's3', host, method, path, signQuery: true }, credentials).path}`
  const server = {
    url: `s3://${bucket}/tiered`,
    /** The broker's settings for this server. */
    properties: {
      'odradek.remote.storage.url': `s3://${bucket}/tiered`,
      'odradek.remote.storage.s3.endpoint': `http://${host}`,
      'odradek.remote.storage.s3.access.key.id': credentials.accessKeyId,
      'odradek.remote.storage.s3.secret.access.key': credentials.secretAccessKey,
    },
    /** A signed request that uses no code of the product. @param {string} method @param {string} path starts with the bucket */
    request: (method, path) => fetch(signedUrl(method, path), { method }),
    /** @param {string} key relative to `url` */
    downloadUrl: (key) => signedUrl('GET', `/${bucket}/tiered/${key}`),
    /** The first 1,000 keys with the prefix, relative to `url`. @param {string} prefix */
    async keys(prefix) {
      const response = await server.request('GET', `/${bucket}?list-type=2&prefix=tiered/${prefix}`)
      if (!response.ok) throw new Error(`the listing failed with status ${response.status}`)
      return (await response.text()).match(/(?<=<Key>tiered\/)[^<]+/g) ?? []
    },
    /** Keeps the port and the data of an earlier run. */
    async start() {
      child = spawnBound([minioBinary, 'server', '--quiet', '--address', host, join(home, 'data')], { env, stdio: 'ignore' })
      await until('MinIO has the bucket', async () => [200, 409].includes((await server.request('PUT', `/${bucket}`)).status))
    },
    async stop() {
      if (child.kill('SIGKILL')) await once(child, 'exit')
    },
    pause: () => child.kill('SIGSTOP'),
    resume: () => child.kill('SIGCONT'),
  }
  await server.start()
  return server
}
