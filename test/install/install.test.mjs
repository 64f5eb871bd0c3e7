// Installs the package as a user does, and runs `npx odradek dev`. Needs git, and the npm registry or a filled npm cache.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { DevProcess, freeDevPort, processesOf } from '../cli/dev-process.mjs'
import { root } from '../rig/peers.mjs'
import { produceAndConsume, stockClient } from '../rig/plain-server.mjs'
import { temporaryDirectory, until } from '../rig/processes.mjs'

/** The npm that runs the tests describes its own project in these variables. */
const ofOuterNpm = /^npm_(package_|lifecycle_|command$|config_local_prefix$)/
const env = {
  ...Object.fromEntries(Object.keys(process.env).map((name) => [name, ofOuterNpm.test(name) ? undefined : process.env[name]])),
  npm_config_prefer_offline: 'true',
  npm_config_audit: 'false',
}

/** @param {string} cwd @param {string} command @param {...string} args */
function run(cwd, command, ...args) {
  const { status, stdout, stderr, error } = spawnSync(command, args, { cwd, env, encoding: 'utf8' })
  assert.equal(status, 0, `${command} ${args.join(' ')}: ${error?.message ?? ''}\n${stdout}${stderr}`)
  return stdout + stderr
}

/** A copy of the working tree's sources, with nothing installed or compiled. */
function freshClone() {
  const directory = temporaryDirectory('clone')
  for (const name of ['src', 'scripts', 'package.json', 'package-lock.json', 'tsconfig.json', '.gitignore', '.npmrc']) {
    cpSync(join(root, name), join(directory, name), { recursive: true })
  }
  return directory
}

/** @param {string} source the argument of `npm install` */
async function installAndRun(source) {
  const project = temporaryDirectory('project')
  writeFileSync(join(project, 'package.json'), '{ "private": true }\n')
  run(project, 'npm', 'install', source)
  assert.equal(existsSync(join(project, 'node_modules', 'typescript')), false)
  const port = await freeDevPort()
  // With --no, npx fails instead of downloading a package of this name.
  const command = `cd "$0" && exec npx --no -- odradek dev --nodes 1 --port ${port} --data "$0/data" --set group.initial.rebalance.delay.ms=0`
  const dev = new DevProcess(['sh', '-c', command, project], { env })
  await dev.waitForOutput(/ready/i)
  assert.deepEqual(await produceAndConsume(stockClient([port]), 'greetings', 'hello'), ['hello'])
  dev.child.kill('SIGTERM')
  await until('the cluster has stopped', () => processesOf(project).length === 0, { timeoutMs: 60_000 })
}

test('npx odradek dev serves a client after an installation from a git URL', async () => {
  const repository = freshClone()
  const git = (...args) => run(repository, 'git', '-c', 'user.name=test', '-c', 'user.email=test@example.com', ...args)
  git('init')
  git('add', '.')
  git('commit', '--no-gpg-sign', '--no-verify', '-m', 'Add the sources')
  await installAndRun(`git+${pathToFileURL(repository).href}`)
})

test('npm ci compiles a clone once, and npx odradek dev serves a client after an installation from its tarball', async () => {
  const clone = freshClone()
  assert.doesNotMatch(run(clone, 'npm', 'ci', '--omit=dev'), /Installing packages|Compiling/)
  assert.deepEqual(run(clone, 'npm', 'ci').match(/Installing packages|Compiling …/g), ['Compiling …'])
  assert.doesNotMatch(run(clone, 'npm', 'pack'), /Installing packages|Compiling/)
  await installAndRun(join(clone, readdirSync(clone).find((name) => name.endsWith('.tgz')) ?? 'no tarball'))
})
