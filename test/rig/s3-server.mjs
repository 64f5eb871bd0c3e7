// A real S3 server on the loopback, with one empty bucket. Guard its tests with `skip: without(kind)`.
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { S3Client } from '@aws-sdk/client-s3'
import { minioBinary, seaweedBinary } from './peers.mjs'
import { freePorts, spawnBound, temporaryDirectory, until } from './processes.mjs'

const credentials = { accessKeyId: 'test-user', secretAccessKey: 'test-password' }
const bucket = 'odradek'

/** The name of MinIO's KMS key. */
export const kmsKeyId = 'test-key'

async function minio(home) {
  const [port] = await freePorts(1)
  const env = {
    MINIO_ROOT_USER: credentials.accessKeyId,
    MINIO_ROOT_PASSWORD: credentials.secretAccessKey,
    MINIO_KMS_SECRET_KEY: `${kmsKeyId}:${Buffer.alloc(32, 'test').toString('base64')}`,
    MINIO_BROWSER: 'off',
    MINIO_UPDATE: 'off',
  }
  return { port, env, command: [minioBinary, 'server', '--quiet', '--address', `127.0.0.1:${port}`, join(home, 'data')] }
}

/** Writes can wait until 15 s after its start, when the master begins to create further volumes. */
async function seaweedfs(home) {
  const listeners = ['s3', 'master', 'volume', 'filer'].flatMap((it) => [`${it}.port`, `${it}.port.grpc`])
  const ports = await freePorts(listeners.length)
  const keys = { accessKey: credentials.accessKeyId, secretKey: credentials.secretAccessKey }
  writeFileSync(join(home, 's3.json'), JSON.stringify({ identities: [{ name: 'test', credentials: [keys], actions: ['Admin'] }] }))
  const flags = {
    ...Object.fromEntries(listeners.map((it, at) => [it, ports[at]])),
    dir: home,
    ip: '127.0.0.1',
    'ip.bind': '127.0.0.1',
    'master.telemetry': false,
    'master.peers': 'none',
    'volume.max': 100,
    'volume.minFreeSpace': 0,
    'filer.localSocket': join(home, 'filer.sock'),
    s3: true,
    's3.config': join(home, 's3.json'),
    's3.localSocket': join(home, 's3.sock'),
    's3.port.iceberg': 0,
  }
  const command = [seaweedBinary, '-logtostderr', 'server', ...Object.entries(flags).map(([name, it]) => `-${name}=${it}`)]
  return { port: ports[0], env: {}, command }
}

/** @param {string} method @param {URL} url */
async function presign(method, url) {
  const options = { credentials, region: 'us-east-1', defaultsMode: /** @type {const} */ ('standard') }
  const signer = await new S3Client(options).config.signer()
  const { protocol, host, hostname, pathname: path, searchParams } = url
  const headers = { host, 'X-Amz-Content-Sha256': 'UNSIGNED-PAYLOAD' }
  const { query } = await signer.presign({ method, protocol, hostname, path, headers, query: Object.fromEntries(searchParams) })
  return `${url.origin}${path}?${new URLSearchParams(query)}`
}

/** @param {string} kind minio or seaweedfs */
export async function startS3Server(kind = 'minio') {
  const home = temporaryDirectory('s3')
  const { port, env, command } = await { minio, seaweedfs }[kind](home)
  const host = `127.0.0.1:${port}`
  /** @type {import('node:child_process').ChildProcess} */
  let child
  const signedUrl = (method, path) => presign(method, new URL(`http://${host}${path}`))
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
    request: async (method, path) => fetch(await signedUrl(method, path), { method }),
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
      child = spawnBound(command, { env: { PATH: process.env.PATH, HOME: home, ...env }, cwd: home, stdio: 'ignore' })
      await until(`${kind} has the bucket`, async () => [200, 409].includes((await server.request('PUT', `/${bucket}`)).status))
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
