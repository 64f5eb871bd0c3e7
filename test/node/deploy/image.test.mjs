// @tier integration
// @needs npm-registry
// @seconds 110
// Builds the real Dockerfile with buildah and runs the image in a chroot, on the host's network.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { chmodSync, chownSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { before, describe, test } from 'node:test'
import { without } from '../../rig/peers.mjs'
import { produceAndConsume, stockClient } from '../../rig/plain-server.mjs'
import { spawnBound, temporaryDirectory, until } from '../../rig/processes.mjs'
import { Network, writeKeyStore } from './containers.mjs'
import { buildImage, imageName, imageStore } from './image-builder.mjs'
import { javaModule, nodeModule, waitingCommand } from './testcontainers.mjs'

const skip = without('buildah')
const { storage, flags, env, buildah } = imageStore()

/**
 * Follows child processes from `pid` to the node, which can have children of its own. A chroot has no init process that would end the node
 * with its shell.
 */
function innermost(pid) {
  const [program, , command] = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0')
  if (program === 'node' && command === 'server') return Number(pid)
  const children = readdirSync(`/proc/${pid}/task`).map((task) => readFileSync(`/proc/${pid}/task/${task}/children`, 'utf8'))
  const [child] = children.join(' ').match(/\d+/) ?? []
  return child === undefined ? Number(pid) : innermost(child)
}

describe('the image', { skip }, () => {
  let container = ''
  before(() => {
    buildImage(buildah)
    container = buildah('from', '--pull-never', imageName)
    // buildah may mount its own directory for a VOLUME instead of the one that -v names.
    for (const path of ['/etc/kafka/secrets', '/mnt/shared/config', '/var/lib/kafka/data'])
      buildah('config', '--volume', `${path}-`, container)
  })

  const runArguments = (argv, variables, options = []) => [
    'run',
    ...Object.entries(variables).flatMap(([name, value]) => ['--env', `${name}=${value}`]),
    ...options,
    container,
    '--',
    ...argv,
  ]
  const exec = (argv, variables = {}) => buildah(...runArguments(argv, variables))

  /** Starts a command in the container, and resolves when the node is ready. `stop` sends SIGTERM to the node and returns its log. */
  async function start(t, argv, variables, options) {
    const child = spawnBound(['buildah', ...flags, ...runArguments(argv, variables, options)], { env, stdio: ['ignore', 'pipe', 'pipe'] })
    const closed = once(child, 'close')
    let output = ''
    for (const stream of [child.stdout, child.stderr]) stream?.on('data', (chunk) => (output += String(chunk)))
    const stop = async () => {
      if (child.exitCode === null) process.kill(innermost(child.pid), 'SIGTERM')
      await closed
      return output
    }
    t.after(stop)
    await until('the node is ready', () => output.includes(javaModule.readyLine) || child.exitCode !== null, { timeoutMs: 90_000 })
    assert.equal(child.exitCode, null, output)
    return { stop }
  }

  /** A directory of apache/kafka's user. */
  function volume() {
    const directory = temporaryDirectory('volume')
    chownSync(directory, 1000, 1000)
    return directory
  }

  test('has a command that Testcontainers can replace, a health check, and no compiler', () => {
    const { config } = JSON.parse(buildah('inspect', '--type', 'image', imageName)).Docker
    assert.deepEqual([config.Entrypoint ?? [], config.Cmd], [[], ['/etc/kafka/docker/run']])
    assert.deepEqual(config.Healthcheck.Test, ['CMD', '/etc/kafka/docker/health'])
    assert.match(exec(['id']), /^uid=1000\(appuser\) gid=1000\(appuser\)/)
    // npm 10 leaves an empty directory for each scope that it omits.
    assert.doesNotMatch(exec(['find', '/opt/odradek/node_modules', '-maxdepth', '3', '-name', 'package.json']), /typescript/)
    assert.match(exec(['odradek', 'storage', 'random-uuid']), /^\S{22}$/)
    assert.match(exec(['tini', '--version']), /^tini version/)
    // Testcontainers for Rust writes to /opt/kafka, and a new volume at /bitnami gets the owner of that directory.
    const candidates = ['/opt/kafka', '/opt/odradek', '/bitnami', '/bitnami/kafka/data']
    assert.deepEqual(exec(['find', ...candidates, '-maxdepth', '0', '-writable']).split('\n'), [
      '/opt/kafka',
      '/bitnami',
      '/bitnami/kafka/data',
    ])
  })

  test("reads a mounted server.properties, writes a volume of apache/kafka's user, and keeps records over a restart", async (t) => {
    const network = new Network()
    const [port, controller, http] = [await network.port('a', 9092), await network.port('a', 9093), await network.port('a', 9644)]
    const config = volume()
    const lines = [
      'process.roles=broker,controller',
      'node.id=1',
      `controller.quorum.voters=1@127.0.0.1:${controller}`,
      'controller.listener.names=CONTROLLER',
      `listeners=PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controller}`,
      `odradek.http.listener=127.0.0.1:${http}`,
      'log.dirs=/var/lib/kafka/data',
      'group.initial.rebalance.delay.ms=0',
      'offsets.topic.num.partitions=1',
      'offsets.topic.replication.factor=1',
    ]
    writeFileSync(join(config, 'server.properties'), lines.join('\n'))
    const mounts = ['-v', `${config}:/mnt/shared/config:ro`, '-v', `${volume()}:/var/lib/kafka/data`]
    // Without the file, the node would take the host's default ports.
    buildah(...runArguments(['test', '-r', '/mnt/shared/config/server.properties'], {}, mounts))
    const first = await start(t, ['/etc/kafka/docker/run'], {}, mounts)
    await produceAndConsume(stockClient([port]), 'orders', 'before')
    buildah(...runArguments(['/etc/kafka/docker/health'], {}, mounts))
    exec(['nc', '-z', '127.0.0.1', String(port)])
    assert.match(exec(['kafka-topics.sh', '--bootstrap-server', `127.0.0.1:${port}`, '--list']), /^orders$/m)
    assert.match(await first.stop(), /Shutdown completed/)
    await start(t, ['/etc/kafka/docker/run'], {}, mounts)
    assert.deepEqual(await produceAndConsume(stockClient([port]), 'orders', 'after'), ['before', 'after'])
  })

  for (const [name, module, script, port] of /** @type {const} */ ([
    ['Java', javaModule, '/tmp/testcontainers_start.sh', 9092],
    ['Node', nodeModule, '/testcontainers_start.sh', 9093],
  ])) {
    test(`starts with the command, variables and script of Testcontainers for ${name}`, async (t) => {
      const network = new Network()
      const { advertised, ...variables } = await network.translate({ ...module.variables, advertised: module.advertised }, 'a', ['a'])
      const secrets = volume()
      writeKeyStore(join(secrets, 'server.keystore.pfx'), nodeModule.variables.KAFKA_SSL_KEYSTORE_PASSWORD)
      chmodSync(join(secrets, 'server.keystore.pfx'), 0o644)
      writeFileSync(join(storage, 'script'), module.script(advertised))
      buildah('copy', '--chmod', '777', container, join(storage, 'script'), script)
      await start(t, waitingCommand(script), variables, ['-v', `${secrets}:/etc/kafka/secrets`, '-v', `${volume()}:/var/lib/kafka/data`])
      assert.deepEqual(await produceAndConsume(stockClient([await network.port('a', port)]), 'orders', name), [name])
    })
  }
})
