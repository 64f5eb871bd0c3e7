// @tier integration, full
// @needs npm-registry
// @seconds 25
// The libraries under other runtimes, test runners, bundlers and package managers. project/ holds the application's files.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { cpSync, readdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { promisify, stripVTControlCharacters } from 'node:util'
import { startCluster } from 'odradek/testing'
import { samplesOf } from '../../rig/doc-samples.mjs'
import { nextDirectory, root, toolchainsDirectory } from '../../rig/peers.mjs'
import { freePorts, installDirectory, temporaryDirectory, until } from '../../rig/processes.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { optionsOf } from './project/scenarios.cjs'

const timeoutMs = 240_000
const tools = join(toolchainsDirectory(), 'node_modules')
const node = process.execPath
let cluster, project, env

function newProject() {
  const directory = installDirectory('project')
  cpSync(join(import.meta.dirname, 'project'), directory, { recursive: true })
  writeFileSync(join(directory, 'package.json'), '{ "private": true }\n')
  return directory
}

function copyPackage(target) {
  const filter = (path) => !/\/dist\/sim$|\.(map|ts|test\.js|code-cache)$/.test(path)
  for (const name of ['package.json', 'dist']) cpSync(join(root, name), join(target, name), { recursive: true, filter })
}

/** The package is a copy, because test runners treat a linked one as the application's own source. */
function installedProject() {
  const directory = newProject()
  const modules = join(directory, 'node_modules')
  copyPackage(join(modules, 'odradek'))
  for (const name of readdirSync(join(root, 'node_modules')))
    if (!name.startsWith('.')) symlinkSync(join(root, 'node_modules', name), join(modules, name))
  symlinkSync(join(tools, 'vitest'), join(modules, 'vitest'))
  return directory
}

/** Resolves with the output. Rejects unless the program exits by itself with code 0. */
async function run([program, ...args], { cwd = project, ...variables } = {}) {
  const { stdout, stderr } = await promisify(execFile)(program, args, { cwd, env: { ...env, ...variables }, timeout: timeoutMs }).catch(
    (error) => assert.fail(`${error.killed ? 'The process did not exit. ' : ''}${error.message}\n${error.stdout}`),
  )
  return stripVTControlCharacters(stdout + stderr)
}

const completes = async (command, options) => assert.match(await run(command, options), /^done$/m)

before(async () => {
  const starting = startCluster({ secure: true, schemaRegistry: true, config: { 'num.partitions': 1 } })
  project = installedProject()
  cluster = await starting
  env = {
    ...process.env,
    CLIENT_OPTIONS: JSON.stringify(optionsOf(cluster)),
    NODE_TEST_CONTEXT: undefined,
    NODE_PATH: undefined,
    DENO_DIR: temporaryDirectory('deno'),
    DENO_NO_UPDATE_CHECK: '1',
    DO_NOT_TRACK: '1',
    NEXT_TELEMETRY_DISABLED: '1',
    YARN_ENABLE_TELEMETRY: '0',
  }
})

after(() => cluster?.stop())

for (const WHEN of runsAllVariants ? ['before', 'after'] : ['before']) {
  test(`the client ignores the fake timers of node:test, turned on ${WHEN} the import`, async () => {
    assert.match(await run([node, '--test-reporter=tap', 'node.spec.mjs'], { WHEN }), /^# pass 1$/m)
  })

  test(`the client ignores the fake timers of Vitest, turned on ${WHEN} the import`, async () => {
    const vitest = [node, join(tools, 'vitest/vitest.mjs'), 'run', `--testTimeout=${timeoutMs}`]
    assert.match(await run([...vitest, 'vitest.spec.mjs'], { WHEN }), /Tests +1 passed \(1\)/)
  })
}

for (const environment of runsAllVariants ? ['jsdom', 'node'] : ['jsdom']) {
  test(`in Jest's ${environment} environment, the client ignores fake timers and has every codec`, async () => {
    const jest = [node, join(tools, 'jest/bin/jest.js'), `--env=${environment}`, `--testTimeout=${timeoutMs}`]
    assert.match(await run([...jest, '--runTestsByPath', 'jest.spec.cjs']), /Tests: +4 passed, 4 total/)
  })
}

const runtimes = {
  Bun: [join(tools, '@oven/bun-linux-x64/bin/bun'), '--no-install'],
  Deno: [join(tools, '@deno/linux-x64-glibc/deno'), 'run', '-A'],
}

for (const WHEN of ['before', 'after']) {
  test(`the client ignores the fake timers of bun test, turned on ${WHEN} the import`, async () => {
    assert.match(await run([runtimes.Bun[0], 'test', `--timeout=${timeoutMs}`, './bun.spec.mjs'], { WHEN }), /^ 1 pass$/m)
  })
}

for (const [name, runtime] of Object.entries(runtimes)) {
  test(`under ${name}, the client trusts only its private CA, has every codec, and closes inside a handler`, async () => {
    await completes([...runtime, 'client.mjs'])
    assert.match(await run([...runtime, 'refusals.mjs']), /^(.*trust store.*\n){2}$/)
  })

  if (!runsAllVariants) continue

  test(`under ${name}, a secure test cluster has a data directory`, () =>
    completes([...runtime, 'cluster.mjs', JSON.stringify({ secure: true, dataDir: temporaryDirectory('data') })]))

  test(`under ${name}, a node starts and stops`, () => completes([...runtime, 'start-node.mjs', temporaryDirectory('data')]))
}

if (runsAllVariants) {
  test('a webpack bundle builds without warnings, and has every codec after it is moved', async () => {
    const [built, deployed] = [installedProject(), installDirectory('deployed')]
    const webpack = promisify(createRequire(import.meta.url)(join(tools, 'webpack')))
    const config = { mode: 'production', target: 'node26', context: built, entry: './client.mjs', optimization: { minimize: false } }
    const { compilation } = await webpack({ ...config, output: { path: deployed } })
    assert.deepEqual([...compilation.errors, ...compilation.warnings].map(String), [])
    renameSync(join(built, 'node_modules'), join(deployed, 'node_modules'))
    await completes([node, 'main.js'], { cwd: deployed })
  })

  test("Next.js's standalone output has every codec, with the manual's configuration", async () => {
    const [cwd, deployed] = [newProject(), installDirectory('deployed')]
    // Next.js does not follow links out of the project.
    for (const source of [root, nextDirectory()]) await run(['cp', '-a', join(source, 'node_modules'), cwd])
    copyPackage(join(cwd, 'node_modules', 'odradek'))
    writeFileSync(join(cwd, 'next.config.mjs'), samplesOf('docs/reference/platforms.md', 'Next.js'))
    await run([node, 'node_modules/next/dist/bin/next', 'build'], { cwd })
    renameSync(join(cwd, '.next', 'standalone'), deployed)
    rmSync(join(cwd, 'node_modules'), { recursive: true })
    const variables = { HOSTNAME: '127.0.0.1', PORT: String((await freePorts(1))[0]) }
    const server = execFile(node, ['server.js'], { cwd: deployed, env: { ...env, ...variables } })
    try {
      const response = await until('Next.js responds', () => fetch(`http://127.0.0.1:${variables.PORT}/codecs`), { timeoutMs })
      assert.equal(await response.text(), 'done')
    } finally {
      server.kill('SIGKILL')
    }
  })

  test("under Yarn Plug'n'Play, a secure cluster has every codec, and a node starts", async () => {
    const cwd = newProject()
    copyPackage(join(cwd, 'package'))
    const registry = (await run(['npm', 'config', 'get', 'registry'])).split('\n')[0]
    const options = { cwd, YARN_NPM_REGISTRY_SERVER: registry, YARN_UNSAFE_HTTP_WHITELIST: new URL(registry).hostname }
    const yarn = [node, join(tools, '@yarnpkg/cli-dist/bin/yarn.js')]
    await run([...yarn, 'add', 'odradek@file:./package'], options)
    await completes([...yarn, 'node', 'cluster.mjs', '{ "secure": true, "console": true }'], options)
    await completes([...yarn, 'node', 'start-node.mjs', 'data'], options)
  })
}
