// Runs the cluster commands, in this process or as the real program.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { PassThrough, Writable } from 'node:stream'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { Command, CommanderError } from 'commander'
import { dist } from './build.mjs'
import { spawnBound } from './processes.mjs'

const load = (name) => import(pathToFileURL(join(dist, name)).href)
const { addClusterCommands } = await load('cli/cluster/commands.js')
const { withSharedOptionsLast } = await load('cli/cluster/command.js')
const { addDeployCommand } = await load('cli/deploy/apply/command.js')
const usageStatus = 64

/** @typedef {{ status: number | null, stdout: string, stderr: string, bytes: Buffer }} Result */

function declareCommands(program, terminal) {
  addDeployCommand(program, terminal)
  addClusterCommands(program, terminal)
}

/**
 * Runs a command in this process. Aborting `signal` acts as Ctrl-C. `isTTY` makes all three streams terminals. `declare` adds the commands.
 * @param {string[]} args
 * @param {{ input?: string | Buffer | import('node:stream').Readable, isTTY?: boolean, signal?: AbortSignal, env?: object, onOutput?: (text: string) => void, declare?: typeof declareCommands }} options
 * @returns {Promise<Result>}
 */
export async function runCli(args, { input = '', isTTY = false, signal, env = {}, onOutput, declare = declareCommands } = {}) {
  const [out, err] = [[], []]
  const collector = (chunks) => {
    const write = (chunk, _encoding, done) => {
      chunks.push(Buffer.from(chunk))
      onOutput?.(chunk.toString())
      done()
    }
    return Object.assign(new Writable({ write }), { isTTY })
  }
  let status = 0
  const terminal = {
    stdin: Object.assign(typeof input === 'string' || Buffer.isBuffer(input) ? new PassThrough().end(input) : input, { isTTY }),
    stdout: collector(out),
    stderr: collector(err),
    env,
    onInterrupt: (interrupt) => signal?.addEventListener('abort', interrupt),
    exit: (code) => void (status = code),
  }
  const program = new Command('odradek')
    .exitOverride()
    .configureOutput({ writeOut: (text) => terminal.stdout.write(text), writeErr: (text) => terminal.stderr.write(text) })
  declare(program, terminal)
  try {
    await program.parseAsync(withSharedOptionsLast(args), { from: 'user' })
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error
    status = error.exitCode === 0 ? 0 : usageStatus
  }
  return resultOf(status, out, err)
}

/** Runs the real program. @param {string[]} args @returns {Promise<Result>} */
export function spawnCli(args, { input = '', env = {} } = {}) {
  const child = spawnBound([process.execPath, join(dist, 'app', 'main.js'), ...args], { stdio: 'pipe', env: { ...process.env, ...env } })
  const [out, err] = [[], []]
  child.stdout.on('data', (chunk) => out.push(chunk))
  child.stderr.on('data', (chunk) => err.push(chunk))
  child.stdin.on('error', () => {}).end(input)
  return new Promise((resolve) => child.once('close', (status) => resolve(resultOf(status, out, err))))
}

function resultOf(status, out, err) {
  const bytes = Buffer.concat(out)
  return { status, stdout: bytes.toString(), stderr: Buffer.concat(err).toString(), bytes }
}

/**
 * The commands for one cluster. A command is an array of words, or a string that is split at spaces.
 * @param {string | string[]} bootstrap @param {string[]} shared further options for every command
 */
export function cliFor(bootstrap, ...shared) {
  const argsOf = (words) => ['-b', String(bootstrap), ...shared, ...(typeof words === 'string' ? words.split(' ') : words)]
  const run = (words, options) => runCli(argsOf(words), options)
  /** Asserts exit status 0, and returns stdout. */
  const ok = async (words, options) => {
    const { status, stdout, stderr } = await run(words, options)
    assert.equal(status, 0, `${String(words)}: ${stderr}`)
    return stdout
  }
  const json = async (words, options) =>
    JSON.parse(await ok(['-o', 'json', ...(typeof words === 'string' ? words.split(' ') : words)], options))
  return { run, ok, json, spawn: (words, options) => spawnCli(argsOf(words), options) }
}

/** Runs a command line that the console shows, and returns its output. @param {string} line @param {{ cwd?: string, env?: object }} options */
export async function runInShell(line, options = {}) {
  const env = { ...process.env, ...options.env, NODE: process.execPath, MAIN: join(dist, 'app/main.js') }
  return (await promisify(execFile)('sh', ['-c', `odradek() { "$NODE" "$MAIN" "$@"; }; ${line}`], { ...options, env })).stdout
}
