import { existsSync } from 'node:fs'
import type { Ports } from '../base/ports.ts'
import { clusterIdOfEnvironment, defaultClusterId, logLevelOfEnvironment } from '../config/environment.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { withControllerPort } from './controller-port.ts'
import { exitCodes } from './exit-codes.ts'
import { failureOf } from './failures.ts'
import { jaasFileOf } from './jaas-file.ts'
import { listenForStop } from './stop-requests.ts'
import { SystemClock } from './system/clock.ts'
import { type LogLines, logLinesFromEnvironment } from './system/log-lines.ts'
import { NodeRun } from './node-run.ts'
import { clusterIdOfEnsemble } from './parts.ts'
import { systemPorts } from './system/ports.ts'
import { environmentName, loadServerConfig } from './server-properties.ts'
import { type ServerArguments, sourcesOf, usesEnvironment } from './server-sources.ts'

/**
 * Runs one node until it is stopped. Never returns: the process exits with one of `exitCodes`.
 *
 * `StopRequests` interprets signals and the exit of a parent that receives events over IPC. An uncaught error is logged and ends the
 * process, which is safe because all acknowledged data has been written to the operating system.
 */
export async function runServer(given: ServerArguments): Promise<void> {
  const fromEnv = usesEnvironment(given)
  const log = logLinesFromEnvironment(fromEnv ? logLevelOfEnvironment(process.env) : undefined)
  process.on('uncaughtException', (error) => fail(log, error))
  process.on('unhandledRejection', (error) => fail(log, error))
  try {
    const ports = systemPorts(log)
    const { path, variables, overrides } = sourcesOf(given, process.env, existsSync, log)
    const config = await withControllerPort(ports.network, log, loadServerConfig(path, overrides, log, variables, jaasFileOf(process.env)))
    const run = new NodeRun(log, config, path ?? environmentName, (error) => fail(log, error))
    handleSignals(log, run)
    // `odradek dev` sets this variable for its default ports.
    await run.maybeServeHttp(process.env['ODRADEK_HTTP_PORT'] === 'preferred')
    await formatIfImplied(ports, config, fromEnv)
    await run.start()
    log.write('info', 'node-started', `Node ${config.nodeId} started as ${config.processRoles.join(' and ')}.`, {
      nodeId: config.nodeId,
      sinceProcessStartMs: Math.round(performance.now()),
    })
  } catch (error) {
    fail(log, error)
  }
  await new Promise<never>(() => {})
}

/** Kafka in ZooKeeper mode and the `apache/kafka` image need no format step. Every other node does. */
async function formatIfImplied(ports: Ports, config: ServerConfig, fromEnv: boolean): Promise<void> {
  const { zookeeper } = config
  if (zookeeper === null && !fromEnv) return
  const { formatEmptyDirectories } = await import('./format-at-start.ts')
  const required = fromEnv ? clusterIdOfEnvironment(process.env) : null
  const forNewNode = (): Promise<string> =>
    zookeeper === null
      ? Promise.resolve(required ?? defaultClusterId)
      : clusterIdOfEnsemble(ports, zookeeper, required ?? ports.entropy.uuid())
  // The clock's timers do not keep the process alive, and between attempts to reach ZooKeeper no socket is open.
  const keepAlive = setInterval(() => {}, 60_000)
  await formatEmptyDirectories(ports, config, { required, forNewNode }).finally(() => clearInterval(keepAlive))
}

function fail(log: LogLines, error: unknown): never {
  const { exitCode, message } = failureOf(error)
  log.write('error', exitCode === exitCodes.failed ? 'node-failed' : 'node-cannot-start', message, { exitCode })
  process.exit(exitCode)
}

function handleSignals(log: LogLines, run: NodeRun): void {
  const requests = listenForStop(new SystemClock(), 'server', {
    onStop: (why) => {
      log.write('info', 'node-stopping', `Shutting down gracefully (${why}). Send the signal again to exit immediately.`)
      void run.stop().then((orderly) => {
        if (orderly) log.write('info', 'node-stopped', 'Shutdown completed.')
        else log.write('error', 'node-stopped', 'The graceful shutdown timed out. Exiting.')
        process.exit(orderly ? exitCodes.ok : exitCodes.failed)
      })
    },
    onForce: (why) => {
      log.write('warn', 'node-stopped', `Exiting immediately (${why}).`)
      process.exit(exitCodes.failed)
    },
    onHangupIgnored: () =>
      log.write('info', 'hangup-ignored', 'Ignoring SIGHUP: not attached to a terminal. Send SIGTERM to stop this node.'),
  })
  if (process.env['ODRADEK_EVENTS'] === 'ipc' && process.connected)
    process.once('disconnect', () => requests.stop('the parent process has exited'))
}
