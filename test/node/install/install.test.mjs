// @tier integration, full
// @needs npm-registry
// @seconds 130
// Installs the package as a user does, runs `npx odradek dev`, and uses the libraries under each test runner. project/ holds the
// user's files. Needs git, and the npm registry or a filled npm cache.
// `npm run release` runs this file with its own tarball in ODRADEK_TARBALL.
import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { before, describe, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { promisify, stripVTControlCharacters } from 'node:util'
import { linksOf } from '../../../scripts/lib/markdown-links.mjs'
import { versionOf } from '../../../scripts/lib/release-checks.mjs'
import { DevProcess, freeDevPort, processesOf } from '../../cli/dev-process.mjs'
import { blocksOf, samplesOf } from '../../rig/doc-samples.mjs'
import { root } from '../../rig/peers.mjs'
import { produceAndConsume, stockClient } from '../../rig/plain-server.mjs'
import { installDirectory, temporaryDirectory, until } from '../../rig/processes.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { followGuide } from '../../system/examples/follow-guide.mjs'
import { reloadSteps } from '../../system/examples/reload-steps.mjs'

/** The npm and the test runner that run this file describe themselves in these variables. */
const ofOuterRun = /^npm_(package_|lifecycle_|command$|config_local_prefix$)|^NODE_TEST_CONTEXT$/
const env = {
  ...Object.fromEntries(Object.keys(process.env).map((name) => [name, ofOuterRun.test(name) ? undefined : process.env[name]])),
  npm_config_prefer_offline: 'true',
  npm_config_audit: 'false',
}
/** Node reads the extra certificates at every start, and only an installation needs them. */
const offlineEnv = { ...env, NODE_EXTRA_CA_CERTS: undefined }

/** @param {string} cwd @param {string} command @param {...string} args */
function run(cwd, command, ...args) {
  const { status, stdout, stderr, error } = spawnSync(command, args, { cwd, env, encoding: 'utf8' })
  assert.equal(status, 0, `${command} ${args.join(' ')}: ${error?.message ?? ''}\n${stdout}${stderr}`)
  return stdout + stderr
}

/** The request queue of kafkajs sets a negative timeout, which Node reports after version 20. */
const withoutKafkajsWarning = '--disable-warning=TimeoutNegativeWarning'

/** A copy of the working tree's sources, with nothing installed or compiled. */
function freshClone() {
  const directory = installDirectory('clone')
  for (const name of ['src', 'console', 'scripts', 'package.json', 'package-lock.json', 'tsconfig.json', '.gitignore', '.npmrc']) {
    cpSync(join(root, name), join(directory, name), { recursive: true })
  }
  return directory
}

/** Returns a new project that has only this package installed. @param {string} source the argument of `npm install` */
function install(source) {
  const project = installDirectory('project')
  writeFileSync(join(project, 'package.json'), '{ "private": true }\n')
  run(project, 'npm', 'install', source)
  assert.equal(existsSync(join(project, 'node_modules', 'typescript')), false)
  return project
}

/** Returns the project that the getting-started page creates from this checkout. */
function installAsDocumented() {
  const project = join(installDirectory('project'), 'shop')
  const commands = samplesOf('docs/getting-started.md', 'Install', 'sh').replaceAll('../shop', '"$0"')
  assert.doesNotMatch(run(root, 'sh', '-ec', commands, project), /Installing packages|Checking types/)
  assert.equal(existsSync(join(project, 'node_modules', 'typescript')), false)
  return project
}

/** Runs `npx odradek dev` until `use` ends. @param {string} project @param {(port: number, dev: DevProcess) => Promise<void>} use */
async function withDev(project, use) {
  const port = await freeDevPort()
  const data = temporaryDirectory('dev')
  const ports = `--port ${port} --http-port 0 --schema-registry-port 0`
  // With --no, npx fails instead of downloading a package of this name.
  const command = `cd "$0" && exec npx --no -- odradek dev --nodes 1 --topic orders:6 ${ports} --data "$1"`
  const dev = new DevProcess(['sh', '-c', command, project, data], { env: offlineEnv })
  try {
    await dev.waitForOutput(/ready/i)
    await use(port, dev)
  } finally {
    dev.child.kill('SIGTERM')
    await until('the cluster has stopped', () => processesOf(data).length === 0, { timeoutMs: 60_000 })
  }
}

/** @param {number} port @param {DevProcess} dev */
async function useClientAndConsole(port, dev) {
  assert.deepEqual(await produceAndConsume(stockClient([port]), 'greetings', 'hello'), ['hello'])
  const url = await until('the URL of the console', () => /Console: (\S+)/.exec(dev.output)?.[1])
  const script = /<script[^>]* src="([^"]+)"/.exec(await (await fetch(url)).text())?.[1]
  assert.match((await fetch(new URL(script, url))).headers.get('content-type'), /javascript/)
  assert.equal((await fetch(`${url}/api/v1/topics/greetings`)).status, 200)
  assert.equal((await fetch(`${url}/api/v1/topics/orders`)).status, 200)
}

/** Registers a schema with the command line, and reads it over HTTP. @param {string} project @param {number} port @param {DevProcess} dev */
async function useSchemaRegistry(project, port, dev) {
  const url = await until('the URL of the registry', () => /Schema registry at (\S+)/.exec(dev.output)?.[1])
  const schema = { type: 'record', name: 'Order', fields: [{ name: 'id', type: 'int' }] }
  writeFileSync(join(project, 'order.avsc'), JSON.stringify(schema))
  run(project, 'npx', '--no', '--', 'odradek', 'schema', 'register', 'orders-value', 'order.avsc', '-b', `127.0.0.1:${port}`)
  assert.deepEqual(await (await fetch(`${url}/subjects/orders-value/versions/latest/schema`)).json(), schema)
}

/** Runs the project's consumer until it has all partitions, and kills it as a file watcher does. @param {string} project @param {number} port */
async function joinAndKill(project, port) {
  const consumer = new DevProcess([process.execPath, join(project, 'types', 'build', 'consumer.mjs'), `127.0.0.1:${port}`], {
    env: offlineEnv,
  })
  await consumer.waitForOutput(/assigned 6 partitions/)
  consumer.child.kill('SIGKILL')
}

/** Packs a checkout that is already built, and returns the tarball's path. @param {string} checkout */
function pack(checkout) {
  const directory = temporaryDirectory('tarball')
  assert.doesNotMatch(run(checkout, 'npm', 'pack', '--pack-destination', directory), /Installing packages|Checking types/)
  return join(directory, readdirSync(directory)[0])
}

if (runsAllVariants) {
  test('a clone compiles once, and only if it has the development packages', () => {
    const clone = freshClone()
    assert.doesNotMatch(run(clone, 'npm', 'ci', '--omit=dev'), /Installing packages|Checking types/)
    assert.deepEqual(run(clone, 'npm', 'ci').match(/Installing packages|Checking types …/g), ['Checking types …'])
    pack(clone)
  })

  test('npx odradek dev serves a client after an installation from a git URL', async () => {
    const repository = freshClone()
    const git = (...args) => run(repository, 'git', '-c', 'user.name=test', '-c', 'user.email=test@example.com', ...args)
    git('init')
    git('add', '.')
    git('commit', '--no-gpg-sign', '--no-verify', '-m', 'Add the sources')
    await withDev(install(`git+${pathToFileURL(repository).href}`), useClientAndConsole)
  })
}

describe('the tarball', () => {
  let tarball = ''
  let project = ''

  before(() => {
    const released = process.env.ODRADEK_TARBALL
    project = released === undefined ? installAsDocumented() : install(released)
    tarball = released ?? join(project, `odradek-${versionOf(root)}.tgz`)
  })

  test('npx odradek prints the version', () => {
    assert.equal(/\d+\.\d+\.\d+/.exec(run(project, 'npx', '--no', '--', 'odradek', '--version'))?.[0], versionOf(root))
  })

  test('npx odradek dev serves a client, the console and the schema registry', () =>
    withDev(project, async (port, dev) => {
      await useClientAndConsole(port, dev)
      await useSchemaRegistry(project, port, dev)
    }))

  test('runs the programs of the guide to odradek/client', () => followGuide(blocksOf('docs/build/client.md').concat(reloadSteps), project))

  test('has the manual, deployment files and examples, and every link works', () => {
    const installed = join(project, 'node_modules', 'odradek')
    const names = readdirSync(installed, { recursive: true, encoding: 'utf8' }).filter((name) => !name.startsWith('node_modules'))
    for (const name of ['README.md', 'docs/README.md', 'deploy/prometheus/alerts.yml', 'examples/testing/billing.test.js'])
      assert.ok(names.includes(name), name)
    const brokenLinksOf = (name) => linksOf(join(installed, name)).flatMap(({ href, exists }) => (exists ? [] : `${name}: ${href}`))
    assert.deepEqual(names.filter((name) => name.endsWith('.md')).flatMap(brokenLinksOf), [])
  })

  describe('odradek and odradek/testing', { concurrency: 2 }, () => {
    const runnerTimeoutMs = 120_000
    const jest = ['node_modules/jest/bin/jest.js', '--detectOpenHandles', `--testTimeout=${runnerTimeoutMs}`]

    /** Runs Node in the project. Rejects unless it exits by itself with code 0. @param {string[]} args */
    async function node(args, { cwd = project, variables = {} } = {}) {
      const options = { cwd, env: { ...offlineEnv, ...variables }, timeout: runnerTimeoutMs }
      const { stdout, stderr } = await promisify(execFile)(process.execPath, args, options).catch((error) =>
        assert.fail(`${error.killed ? 'The process did not exit. ' : ''}${error.message}\n${error.stdout}`),
      )
      return stripVTControlCharacters(stdout + stderr)
    }

    before(() => {
      cpSync(join(root, 'test', 'node', 'install', 'project'), project, { recursive: true })
      for (const name of ['usage', 'client', 'node-api', 'safe-producer'])
        cpSync(join(project, 'types', `${name}.mts`), join(project, 'types', `${name}.cts`))
      writeFileSync(join(project, 'node-api-manual.mjs'), samplesOf('docs/build/node-api.md', 'Example'))
      writeFileSync(join(project, 'vitest', 'manual.spec.ts'), samplesOf('docs/build/testing.md', 'Vitest'))
      writeFileSync(join(project, 'jest', 'manual.spec.js'), samplesOf('docs/build/testing.md', 'Jest'))
      run(project, 'npm', 'install', '--ignore-scripts', tarball)
      run(project, process.execPath, 'node_modules/typescript/bin/tsc', '-p', 'types')
    })

    test('works under node:test, with import and require', async () => {
      assert.match(await node(['--test', '--test-reporter=tap', 'node/import.spec.mjs', 'node/require.spec.cjs']), /^# pass 4$/m)
    })

    test('works under Vitest', async () => {
      const output = await node(['node_modules/vitest/vitest.mjs', 'run', '--dir=vitest', `--testTimeout=${runnerTimeoutMs}`])
      assert.match(output, /Tests +5 passed \(5\)/)
      assert.doesNotMatch(output, /prevents .* from exiting|close timed out/)
    })

    test('works under Jest with its default configuration, and leaves no open handle', async () => {
      const output = await node([...jest, '--runTestsByPath', 'jest/require.spec.cjs', 'jest/manual.spec.js'])
      assert.match(output, /Tests: +7 passed, 7 total/)
      assert.doesNotMatch(output, /open handle|did not exit/)
    })

    if (runsAllVariants) {
      test('works under Jest as an ES module, and leaves no open handle', async () => {
        const output = await node(['--experimental-vm-modules', ...jest, '--runTestsByPath', 'jest/import.spec.mjs'])
        assert.match(output, /Tests: +1 passed, 1 total/)
        assert.doesNotMatch(output, /open handle|did not exit/)
      })
    }

    test('has types for ES modules and CommonJS, and `await using` stops a cluster or a node', async () => {
      for (const file of ['usage.mjs', 'usage.cjs']) assert.equal(await node([join('types', 'build', file)]), '')
      assert.match(await node([join('types', 'build', 'node-api.mjs')]), /^1$/m)
      assert.match(await node([join('types', 'build', 'node-api.cjs')]), /^2$/m)
    })

    test('odradek/client infers the types of records, and works with import and require', async () => {
      for (const file of ['client.mjs', 'client.cjs']) assert.equal(await node([join('types', 'build', file)]), 'no\ntea\n')
    })

    test('odradek/kafkajs has the types of kafkajs, and sends with import and require', async () => {
      for (const file of ['safe-producer.mjs', 'safe-producer.cjs'])
        assert.equal(await node([withoutKafkajsWarning, join('types', 'build', file)]), '2 records\n')
    })

    test('odradek/kafkajs loads neither a package nor the broker', async () => {
      const script = "require('odradek/kafkajs'); Object.keys(require.cache).map((file) => fs.statSync(file).size < 30_000).join()"
      assert.equal(await node(['--print', script]), 'true\n')
    })

    test('npx odradek dev gives the partitions of a killed consumer to its successor', () =>
      withDev(project, async (port) => {
        await joinAndKill(project, port)
        await joinAndKill(project, port)
      }))

    test("runs the Node API's example, which leaves the process unchanged and lets it exit", async () => {
      const cwd = temporaryDirectory('application')
      assert.match(await node([join(project, 'unchanged-process.mjs'), './node-api-manual.mjs'], { cwd }), /^true$/m)
    })

    test('prints nothing, writes no file, leaves the process unchanged and lets it exit', async () => {
      const empty = join(project, 'empty')
      mkdirSync(empty)
      assert.equal(
        await node([withoutKafkajsWarning, '../unchanged-process.mjs', './failover.mjs'], {
          cwd: empty,
          variables: { TMPDIR: empty, HOME: empty },
        }),
        '',
      )
      assert.deepEqual(readdirSync(empty), [])
    })
  })
})
