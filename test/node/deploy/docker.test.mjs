// @tier integration, full
// @alone a virtual machine needs a whole core
// @needs npm-registry
// Runs the image and the Compose files under Docker, in a virtual machine. Only the full tier starts the machine.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, before, describe, test } from 'node:test'
import { root, testcontainersDirectory, without } from '../../rig/peers.mjs'
import { until } from '../../rig/processes.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { needsVirtualMachines } from '../../rig/virtual-machines.mjs'
import { slowly, startDockerHost } from './docker-host.mjs'

const mebibyte = 2 ** 20
/** Each health check takes seconds of an emulated CPU. */
const healthIntervalSeconds = 20
const runNode = `docker run --detach --name node --health-interval ${healthIntervalSeconds}s`
const upTo = (length) => Array.from({ length }, (_, at) => at + 1)
const sortedNumbers = (lines) =>
  lines
    .split('\n')
    .map(Number)
    .sort((a, b) => a - b)

const samples = {
  run: '-p 127.0.0.1:9092:9092 odradek',
  restricted: '--user 1000680000:0 --read-only --cap-drop ALL --security-opt no-new-privileges',
  volume: '-v odradek:/var/lib/kafka/data',
  memory: 'ODRADEK_MEMORY_LIMIT=512m',
  tag: 'docker tag odradek odradek:8.0.0',
}

test('the manual shows the arguments that Docker is tested with', () => {
  const page = readFileSync(`${root}/docs/operations/containers.md`, 'utf8')
  for (const sample of Object.values(samples)) assert.ok(page.includes(sample), sample)
})

if (runsAllVariants) describe('Docker', { skip: needsVirtualMachines() ?? without('buildah') }, dockerTests)

function dockerTests() {
  /** @type {Awaited<ReturnType<typeof startDockerHost>>} */
  let host
  before(async () => (host = await startDockerHost()))
  after(() => host?.stop())

  const run = async (commands) => (await host.shell.run(commands)).trim()
  const inspect = async (container) => JSON.parse(await run(`docker container inspect ${container}`))[0]
  const readOrders = async (flags = '') => sortedNumbers(await run(`odradek consume orders --to-end ${flags}`))

  /** A test that removes its containers, and reports their logs if it fails. */
  function dockerTest(name, body) {
    test(name, async (t) => {
      const forEachContainer = (command) => run(`docker ps --all --quiet | xargs --no-run-if-empty --max-args 1 docker ${command}`)
      try {
        await body(t)
      } catch (error) {
        t.diagnostic(await forEachContainer('logs --tail 60'))
        throw error
      } finally {
        await forEachContainer('rm --force --volumes')
      }
    })
  }

  async function waitUntilHealthy(container) {
    const isDecided = ({ State }) => !State.Running || State.Health.Status === 'healthy'
    await until(`${container} is healthy`, async () => isDecided(await inspect(container)), slowly)
    assert.equal((await inspect(container)).State.Status, 'running')
  }

  const stop = async (container) => Number(await run(`docker stop --timeout 300 ${container} >/dev/null; docker wait ${container}`))

  /** Checks that the node knows its limit, and that the kernel has killed none of its processes. */
  async function assertWithinLimit(container, limitMiB) {
    assert.match(await run(`docker logs ${container}`), new RegExp(`The memory limit is ${limitMiB} MiB`))
    assert.match(await run(`docker exec ${container} cat /sys/fs/cgroup/memory.events`), /^oom_kill 0$/m)
    assert.equal((await inspect(container)).RestartCount, 0)
  }

  dockerTest('a node without settings keeps its records over stop and start', async () => {
    await run(`${runNode} ${samples.run}`)
    await waitUntilHealthy('node')
    await run('odradek topic create orders; seq 100 | odradek produce orders')
    assert.equal(await stop('node'), 0)
    await run('docker start node')
    await waitUntilHealthy('node')
    assert.deepEqual(await readOrders(), upTo(100))
  })

  dockerTest('a node that is still loading obeys docker stop', async () => {
    for (const image of ['kafka', 'confluent']) {
      // The preloaded module keeps Node from reaching the program, which installs the signal handlers.
      const preload = "--import=data:text/javascript,console.log('loading');await(new(Promise)(()=>setInterval(Date,1000)))"
      await run(`docker run --detach --name ${image} -e "NODE_OPTIONS=${preload}" odradek /etc/${image}/docker/run`)
      await until('Node is loading', () => run(`docker logs ${image} | grep -x loading`), slowly)
      assert.equal(await stop(image), 143)
    }
  })

  dockerTest("OpenShift's random user runs the node and its tools on a read-only root, and recovers from a kill", async () => {
    const start = `${runNode} ${samples.restricted} ${samples.volume} ${samples.run}`
    await run(start)
    await waitUntilHealthy('node')
    assert.match(await host.shell.fail('docker exec node sh -c "whoami || touch /tmp/file"'), /cannot find name[^]*Read-only file system/)
    await run('docker exec node odradek topic create orders --timeout 5m; seq 100 | odradek produce orders')
    assert.match(await run('docker exec node kafka-topics.sh --bootstrap-server localhost:9092 --list'), /^orders$/m)
    assert.doesNotMatch(await run('docker logs node'), /EROFS|EACCES|EPERM/)
    await run(`docker rm --force node; ${start}`)
    await waitUntilHealthy('node')
    assert.deepEqual(await readOrders(), upTo(100))
  })

  dockerTest('a node with the minimum memory survives clients that send more than its limit at once', async (t) => {
    const [limitMiB, clients, records, readers] = [256, 10, 56, 2]
    await run(`${runNode} --memory ${limitMiB}m -p 9092:9092 -e KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://h1:9092 odradek`)
    await waitUntilHealthy('node')
    await run('odradek topic create orders --partitions 8 -b h1:9092')
    await run(`node ${root}/test/node/deploy/docker-load.mjs h1:9092 orders ${clients} ${records} ${mebibyte / 2}`)
    for (const keys of await Promise.all(upTo(readers).map(() => readOrders("-b h1:9092 --format '%k\\n'"))))
      assert.deepEqual(keys, upTo(clients * records))
    await assertWithinLimit('node', limitMiB)
    const events = await run('docker exec node cat /sys/fs/cgroup/memory.events')
    assert.match(events, /^max [1-9]/m, 'the node and its page cache never reached the limit')
    t.diagnostic(await run("docker exec node sh -c 'grep VmHWM /proc/$(pidof -s node)/status'"))
  })

  for (const { file, services } of [
    { file: 'one-node.yaml', services: ['odradek'] },
    { file: 'three-nodes.yaml', services: ['odradek-1', 'odradek-2', 'odradek-3'] },
  ]) {
    dockerTest(`${file} keeps its records over down and up, and takes a memory limit`, async () => {
      const emulated = {
        healthcheck: { interval: `${healthIntervalSeconds * services.length}s` },
        environment: { KAFKA_INITIAL_BROKER_REGISTRATION_TIMEOUT_MS: slowly.timeoutMs },
      }
      await run(`echo '${JSON.stringify({ services: Object.fromEntries(services.map((it) => [it, emulated])) })}' > emulated.yaml`)
      const compose = `docker compose -f ${root}/deploy/compose/${file} -f emulated.yaml`
      const containers = services.map((service) => `compose-${service}-1`)
      async function up(variables = '') {
        await run(`${variables} ${compose} up --detach`)
        for (const container of containers) await waitUntilHealthy(container)
        await run('odradek health --wait 10m')
      }

      await up()
      assert.match(await run(`${compose} logs`), /There is no memory limit/)
      await run('odradek topic create orders --partitions 3; seq 100 | odradek produce orders; odradek queue create jobs')
      const [statuses] = await Promise.all([Promise.all(containers.map((it) => run(`docker wait ${it}`))), run(`${compose} down`)])
      assert.deepEqual(
        statuses,
        containers.map(() => '0'),
      )
      assert.equal(await run('docker ps --all --quiet'), '')

      await up(samples.memory)
      const application = 'docker run --rm --interactive --no-healthcheck --network compose_default odradek'
      await run(`seq 101 200 | ${application} odradek produce orders -b ${services[0]}:19092 --timeout 5m`)
      assert.deepEqual(await readOrders(), upTo(200))
      for (const [at, container] of containers.entries()) {
        await run(`node -e "fetch('http://127.0.0.1:${9644 + at}/metrics').then((it) => process.exit(it.ok ? 0 : 1))"`)
        const topics = `fetch('http://localhost:${9644 + at}/api/v1/topics').then((it) => it.text()).then(console.log)`
        assert.match(await run(`node -e "${topics}"`), /"orders"/, 'the console responds on the published port')
        assert.equal(await run(`docker port ${container} 9644`), `127.0.0.1:${9644 + at}`)
        await assertWithinLimit(container, 512)
      }
    })
  }

  dockerTest("Testcontainers for Node starts the image with the manual's tag, and kafkajs uses it", async () => {
    // Ryuk, which removes leftover containers, would come from a registry.
    const variables = `ODRADEK_PEERS=${testcontainersDirectory()}/.. TESTCONTAINERS_RYUK_DISABLED=true`
    await run(samples.tag)
    assert.match(await run(`${variables} node ${root}/test/rig/testcontainers/start-kafka.mjs odradek:8.0.0`), /^\["tea"\]$/m)
    assert.equal(await run('docker ps --all --quiet'), '')
  })
}
