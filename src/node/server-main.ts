import type { Log, Ports } from '../base/ports.ts'
import type { NodeId } from '../base/units.ts'
import { defaultClusterId, logLevelOfEnvironment } from '../config/environment.ts'
import { clusterIdOfEnvironment } from '../config/images/cluster-id.ts'
import { type perDirectory, serverBrokersKey } from '../config/server-brokers.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { childOfEnvironment, configOfChild, followSupervisor, reportStarted } from './brokers/child.ts'
import { prepareDirectories } from './brokers/directories.ts'
import { claimDirectory, shareDirectories } from './brokers/directory-assignment.ts'
import { maybeCheckVolumes } from './image/check-volumes.ts'
import { withListenerPorts } from './listener-ports.ts'
import { jaasFileOf } from './jaas-file.ts'
import { fail, failOnUncaughtErrors, handleSignals, stopNode } from './process-lifecycle.ts'
import { pathExists } from './system/files.ts'
import { type LogLines, logLinesFromEnvironment } from './system/log-lines.ts'
import { NodeRun } from './node-run.ts'
import { clusterIdOfEnsemble } from './parts.ts'
import { systemPorts } from './system/ports.ts'
import { environmentName, loadGivenConfig } from './server-properties.ts'
import { type ServerArguments, type ServerSources, sourcesOf, usesEnvironment } from './server-sources.ts'
import { withKnownBrokerId } from './stored-broker-id.ts'

/**
 * Runs one node until it is stopped. Never returns: the process exits with one of `exitCodes`.
 *
 * `StopRequests` interprets signals and the exit of a parent that receives events over IPC. An uncaught error is logged and ends the
 * process, which is safe because all acknowledged data has been written to the operating system.
 *
 * With several brokers, this process only supervises, and each of its children runs this function again. `brokers` overrides their number.
 */
export async function runServer(given: ServerArguments, brokers?: number | typeof perDirectory): Promise<void> {
  const fromEnv = usesEnvironment(given)
  const child = childOfEnvironment()
  const log = openLog(fromEnv, child?.nodeId)
  failOnUncaughtErrors(log)
  try {
    const ports = systemPorts(log)
    // The supervisor has logged the warnings about the configuration.
    const configLog: Log = child === null ? log : { write: () => {} }
    const sources = sourcesOf(given, process.env, pathExists, configLog)
    const count = new Map(brokers === undefined ? [] : [[serverBrokersKey, String(brokers)]])
    const load = (properties: ReadonlyMap<string, string>): ServerConfig => loadWith(sources, new Map([...count, ...properties]), configLog)
    const configured = load(new Map())
    maybeCheckVolumes(process.env, configured, configLog)
    const node = await identified(ports, configured, fromEnv)
    const { isPerDirectory } = node.serverBrokers
    const loaded = child === null ? node : configOfChild(child, node, load)
    if (child === null && !isPerDirectory) shareDirectories(ports.disk, node)
    if (child === null && loaded.serverBrokers.count > 1) return await runSupervisor(ports, log, loaded)
    if (isPerDirectory) claimDirectory(ports.disk, node, child?.index ?? 0)
    const config = await withListenerPorts(ports.network, log, loaded)
    const run = new NodeRun(log, config, sources.path ?? environmentName, (error) => fail(log, error))
    const requests = handleSignals(log, () => stopNode(log, run))
    if (child !== null) followSupervisor((reason) => requests.stop(reason))
    await run.checkRuntime()
    // `odradek dev` sets this variable for its default ports.
    await run.maybeServeHttp(process.env['ODRADEK_HTTP_PORT'] === 'preferred')
    await run.maybeServeSchemaRegistry()
    if (child !== null && child.index > 0) await prepareDirectories(ports, config)
    else if (!isPerDirectory) await formatIfImplied(ports, config, fromEnv)
    await run.start(fromEnv && (child?.index ?? 0) === 0 ? process.env['ODRADEK_RESOURCES'] : undefined)
    log.write('info', 'node-started', `Node ${config.nodeId} started as ${config.processRoles.join(' and ')}.`, {
      nodeId: config.nodeId,
      sinceProcessStartMs: Math.round(performance.now()),
    })
    if (child !== null) reportStarted()
  } catch (error) {
    fail(log, error)
  }
  await new Promise<never>(() => {})
}

function openLog(fromEnv: boolean, broker: NodeId | undefined): LogLines {
  if (!fromEnv) return logLinesFromEnvironment(undefined, broker)
  const log = logLinesFromEnvironment(logLevelOfEnvironment(process.env), broker)
  // Testcontainers waits for this line. Kafka's images print theirs at every root level, because the logger `kafka` has its own.
  log.levels.setForEvent('broker-running', 'INFO')
  return log
}

async function identified(ports: Ports, config: ServerConfig, fromEnv: boolean): Promise<ServerConfig> {
  const known = withKnownBrokerId(config)
  if (known !== null) return known
  const { withNewBrokerId } = await import('./new-broker-id.ts')
  return keepingAlive(withNewBrokerId(ports, config, requiredClusterId(fromEnv)))
}

/** `properties` take precedence over all sources. */
function loadWith({ path, variables, overrides }: ServerSources, properties: ReadonlyMap<string, string>, log: Log): ServerConfig {
  const kept = overrides.filter((it) => !properties.has(it.slice(0, it.indexOf('=')).trim()))
  const added = [...properties].map(([name, value]) => `${name}=${value}`)
  return loadGivenConfig(path, [...kept, ...added], log, variables, jaasFileOf(process.env))
}

async function runSupervisor({ clock }: Ports, log: LogLines, config: ServerConfig): Promise<never> {
  const { superviseBrokers } = await import('./brokers/parent.ts')
  const supervisor = superviseBrokers(clock, log, config)
  handleSignals(log, (why) => supervisor.stop(why))
  return new Promise<never>(() => {})
}

/** Kafka in ZooKeeper mode and the `apache/kafka` image need no format step. Every other node does. */
async function formatIfImplied(ports: Ports, config: ServerConfig, fromEnv: boolean): Promise<void> {
  const { zookeeper } = config
  if (zookeeper === null && !fromEnv) return
  const { formatEmptyDirectories } = await import('./format-at-start.ts')
  const given = fromEnv ? clusterIdOfEnvironment(process.env) : null
  const forNewNode = (): Promise<string> =>
    zookeeper === null
      ? Promise.resolve(given?.id ?? defaultClusterId)
      : clusterIdOfEnsemble(ports, zookeeper, requiredClusterId(fromEnv) ?? ports.entropy.uuid())
  await keepingAlive(formatEmptyDirectories(ports, config, { given, forNewNode }))
}

function requiredClusterId(fromEnv: boolean): string | null {
  const given = clusterIdOfEnvironment(process.env)
  return fromEnv && given?.isBinding === true ? given.id : null
}

/** The clock's timers do not keep the process alive, and between attempts to reach ZooKeeper no socket is open. */
function keepingAlive<T>(work: Promise<T>): Promise<T> {
  const keepAlive = setInterval(() => {}, 60_000)
  return work.finally(() => clearInterval(keepAlive))
}
