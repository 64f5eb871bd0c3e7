// Runs the image's scripts as plain processes. A container is a directory that install.sh has filled, and its addresses are loopback ports.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { parseAllDocuments } from 'yaml'
import { root, runOrThrow } from '../../rig/peers.mjs'
import { freePorts, spawnBound, temporaryDirectory, until } from '../../rig/processes.mjs'

/** The documents of a YAML file in deploy/. @param {string} name @returns {any[]} */
export function documentsOf(name) {
  return parseAllDocuments(readFileSync(join(root, 'deploy', name), 'utf8'), { merge: true }).map((it) => it.toJS())
}

/** Runs a program to its end. @param {string[]} argv @param {{ env?: NodeJS.ProcessEnv, input?: string }} [options] */
export async function execute([command = '', ...args], { env, input = '' } = {}) {
  const child = spawn(command, args, { env, timeout: 120_000 })
  let stdout = ''
  let stderr = ''
  child.stdout.on('data', (chunk) => (stdout += String(chunk)))
  child.stderr.on('data', (chunk) => (stderr += String(chunk)))
  child.stdin.on('error', () => {}).end(input)
  const [status] = await once(child, 'close')
  return { status, stdout, stderr }
}

export class Container {
  directory = temporaryDirectory('container')
  output = ''

  /** @param {Record<string, string>} variables */
  constructor(variables = {}) {
    runOrThrow('bash', [join(root, 'deploy/image/install.sh'), this.directory])
    symlinkSync(root, this.path('/opt/odradek'))
    writeFileSync(this.path('/opt/kafka/bin/odradek'), `#!/bin/sh\nexec node '${this.path('/opt/odradek/dist/app/main.js')}' "$@"\n`, {
      mode: 0o755,
    })
    const path = [this.path('/opt/kafka/bin'), dirname(process.execPath), process.env.PATH].join(':')
    const relocated = Object.entries(variables).map(([name, value]) => [name, this.relocate(value)])
    this.env = { PATH: path, ...Object.fromEntries(relocated) }
  }

  /** @param {string} inImage */
  path(inImage) {
    return join(this.directory, inImage)
  }

  /** Moves the image's paths in a script or a value into this container's directory. @param {string} text */
  relocate(text) {
    return text.replace(/\/(etc\/kafka|etc\/confluent|opt\/kafka|var\/lib\/kafka|tmp\/kafka-logs)\b/g, (found) => this.path(found))
  }

  /** Starts the container's main process. @param {string[]} argv */
  start(argv) {
    const child = spawnBound(
      argv.map((it) => this.relocate(it)),
      { env: this.env, stdio: ['ignore', 'pipe', 'pipe'], detached: true },
    )
    this.child = child
    this.closed = once(child, 'close')
    for (const stream of [child.stdout, child.stderr]) stream?.on('data', (chunk) => (this.output += String(chunk)))
    // The node of a Testcontainers script is a grandchild, which only the process group reaches.
    const kill = () => this.kill()
    process.once('exit', kill)
    child.once('close', () => process.off('exit', kill))
    return this
  }

  /** Like `docker exec`. @param {string[]} argv @param {string} [input] */
  exec(argv, input) {
    return execute(
      argv.map((it) => this.relocate(it)),
      { env: this.env, input },
    )
  }

  /** @param {string} what @param {() => Promise<boolean> | boolean} probe */
  async waitFor(what, probe) {
    const hasExited = () => this.child?.exitCode !== null
    await until(what, async () => hasExited() || (await probe()), { timeoutMs: 90_000, everyMs: 100 }).catch((error) => {
      throw new Error(`${String(error)}\n${this.output}`)
    })
    if (hasExited()) throw new Error(`the container exited before: ${what}\n${this.output}`)
  }

  /** Sends SIGTERM to the main process, like `docker stop`, and returns its exit status. */
  async stop() {
    this.child?.kill('SIGTERM')
    return (await this.closed)?.[0]
  }

  kill() {
    const { child } = this
    if (child?.pid !== undefined && child.exitCode === null && child.signalCode === null) process.kill(-child.pid, 'SIGKILL')
  }
}

/** Maps each port of each container to a free loopback port. */
export class Network {
  /** @type {Map<string, number>} */
  ports = new Map()

  /** @param {string} host @param {number} port */
  async port(host, port) {
    const key = `${host}:${port}`
    const mapped = this.ports.get(key) ?? (await freePorts(1))[0] ?? 0
    this.ports.set(key, mapped)
    return mapped
  }

  /**
   * Replaces the addresses in the variables of the container `own`, and gives it the image's HTTP listener. A host that is not in `hosts`
   * is an error, because the container could not resolve it.
   * @param {Record<string, unknown>} variables @param {string} own @param {string[]} hosts
   */
  async translate(variables, own, hosts) {
    /** @type {Record<string, string>} */
    const translated = { KAFKA_ODRADEK_HTTP_LISTENER: `127.0.0.1:${await this.port(own, 9644)}` }
    for (const [name, value] of Object.entries(variables)) {
      const isBare = /(BOOTSTRAP_SERVER|REGISTRY_LISTENER)$/.test(name)
      const address = isBare ? /([\w.-]+):(\d+)/g : /(?<=:\/\/|\d@)([\w.-]*):(\d+)/g
      const hostOf = (host) => (['', '0.0.0.0', 'localhost'].includes(host) ? own : host)
      for (const [, host, port] of String(value).matchAll(address)) {
        if (!hosts.includes(hostOf(host))) throw new Error(`${name} of ${own} names the unknown host ${host}`)
        await this.port(hostOf(host), Number(port))
      }
      translated[name] = String(value).replace(address, (_, host, port) => `127.0.0.1:${this.ports.get(`${hostOf(host)}:${port}`)}`)
    }
    return translated
  }
}

/** Writes a PKCS12 key store with a self-signed certificate for loopback, and returns the certificate. @param {string} file @param {string} password */
export function writeKeyStore(file, password) {
  const directory = temporaryDirectory('key')
  const [key, certificate] = [join(directory, 'key.pem'), join(directory, 'certificate.pem')]
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -addext subjectAltName=IP:127.0.0.1'
  runOrThrow('openssl', [...request.split(' '), '-keyout', key, '-out', certificate])
  runOrThrow('openssl', ['pkcs12', '-export', '-inkey', key, '-in', certificate, '-out', file, '-passout', `pass:${password}`])
  return readFileSync(certificate, 'utf8')
}
