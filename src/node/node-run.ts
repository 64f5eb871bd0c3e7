import { dirname } from 'node:path'
import type { LogLevels } from '../base/log-levels.ts'
import type { Log } from '../base/ports.ts'
import type { BrokerNode } from '../broker/broker-node.ts'
import type { BrokerStatus } from '../broker/broker-status.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { usesTls } from '../config/tls-configs.ts'
import type { ConsoleNode } from '../admin/http/api/context.ts'
import type { ServedNode } from '../admin/http/routes.ts'
import { Ballast } from '../log/ballast/ballast.ts'
import { withBallastRetry } from '../log/ballast/ballasted-disk.ts'
import type { MetricWriter, ScrapeOptions } from '../base/metrics/writer.ts'
import { beforeLoadingPackages } from '../base/lazy-package.ts'
import { largeFrames } from '../protocol/frame-memory.ts'
import type { ControllerStatus } from '../metadata/quorum/controller-status.ts'
import { metadataTopic } from '../metadata/quorum/metadata-log.ts'
import { DescriptorBudget } from '../network/server/descriptor-budget.ts'
import { protectTlsListeners } from '../network/server/listener-tls.ts'
import { saveCodeCacheWhenWarm } from './bundle/bundle-loader.ts'
import { ControllerWorker } from './controller-worker.ts'
import { exitCodes, StartProblem } from './exit-codes.ts'
import { checkFeatureLevels } from './feature-check.ts'
import { checkDirectories, directoriesOf, type Identities, lockWorkingDirectories } from './log-directories.ts'
import { watchLoop } from './loop-watch.ts'
import { writeCertificateMetrics } from './metrics/certificate-metrics.ts'
import type { Scraper } from './metrics/scraper.ts'
import { prefetchPeerNames } from './names/peer-names.ts'
import { createBroker } from './parts.ts'
import { checkPrivateInterfaces } from './private-interfaces/check-private-interfaces.ts'
import { closeLogDirectories } from './private-logs.ts'
import { shutdownStallMsMax, watchShutdown } from './shutdown-watch.ts'
import { logStart } from './start-log.ts'
import { isDevNode, maybeConnectToSupervisor } from './supervisor-channel.ts'
import { awaitDelayedChanges, busyRetryMs } from './system/busy-files/recovery.ts'
import { collectPeriodically } from './system/periodic-gc.ts'
import { descriptorLimitReader } from './system/descriptor-limit.ts'
import { diskActivity } from './system/disk-activity.ts'
import { type NodePorts, nodePorts } from './system/ports.ts'
import { divideThreadPool } from './system/slots.ts'
import { threadPoolSize } from './system/thread-pool.ts'
import { Watchdog } from './watchdog/watchdog.ts'
import { applyMemoryLimit } from './memory-limit.ts'

/** Below this limit, Node.js and its threads leave too few descriptors to open a log. */
const descriptorLimitMin = 64

/** Runs one node in this process, with the roles in its configuration. */
export class NodeRun {
  /** Whether `start` has resolved. */
  hasStarted = false
  private readonly ports: NodePorts
  private readonly logLevels: LogLevels
  private readonly config: ServerConfig
  private readonly propertiesPath: string
  private readonly onFailed: (error: Error) => void
  private readonly stopped = new AbortController()
  private broker: BrokerNode | null = null
  private controller: ControllerWorker | null = null
  private watchdog: Watchdog | null = null
  private scraper: Promise<Scraper> | null = null
  private stopping: Promise<boolean> | null = null

  /** `onFailed` is called if the broker or the controller fails after it has started. */
  constructor(log: Required<Log>, config: ServerConfig, propertiesPath: string, onFailed: (error: Error) => void) {
    divideThreadPool(threadPoolSize(), config.logDirs, `${config.metadataLogDir}/${metadataTopic}-0`)
    this.ports = nodePorts(log, DescriptorBudget.create(descriptorLimitReader()), config)
    if (isDevNode()) this.ports.systemDisk.allowEstimatedBootId()
    this.logLevels = log.levels
    this.config = config
    this.propertiesPath = propertiesPath
    this.onFailed = onFailed
  }

  /** Call it before anything listens. Rejects with StartProblem. */
  checkRuntime(): Promise<void> {
    const { listeners, httpSslEnable } = this.config
    const servesTls = httpSslEnable || listeners.some((it) => usesTls(it.protocol))
    return checkPrivateInterfaces(this.ports.log, servesTls)
  }

  /** Call it early, so that liveness probes succeed during a long start. Resolves with the port. Rejects with StartProblem. */
  async maybeServeHttp(mayFallBack: boolean): Promise<number | null> {
    const { httpListener } = this.config
    if (httpListener === null) return null
    const [{ httpsCertificate, serveHttp }, { HealthSource }] = await Promise.all([import('./serve-http.ts'), import('./health-source.ts')])
    // Without a broker, nothing else protects the stores with which this thread serves HTTPS and probes the controller.
    if (!this.config.processRoles.includes('broker')) protectTlsListeners(this.ports.tlsStores, this.config, null)
    const health = new HealthSource(this.ports, this.config, this)
    const certificate = this.config.httpSslEnable ? await httpsCertificate(this.ports, this.config) : {}
    // A broker that is blocked at start-up serves admin requests, so the console can show the conflict.
    const startedBroker = (): BrokerNode | null => (this.hasStarted || this.brokerStatus()?.isBlocked === true ? this.broker : null)
    const node: ServedNode & ConsoleNode = {
      config: this.config,
      ports: this.ports,
      stopped: this.stopped.signal,
      supervisor: maybeConnectToSupervisor(),
      get broker() {
        return startedBroker()
      },
      controllerStatus: () => this.controllerStatus(),
      scrape: (it) => this.scrape(it),
      check: (it) => health.check(it),
    }
    return serveHttp({ ...this.ports, ...certificate }, httpListener, node, mayFallBack)
  }

  /** Call it before `start`, so that a port in use ends the node before it joins the cluster. Resolves with the URL. */
  async maybeServeSchemaRegistry(): Promise<string | null> {
    const { config, ports } = this
    if (config.schemaRegistryListener === null || !config.processRoles.includes('broker')) return null
    const { serveSchemaRegistry } = await import('./serve-schema-registry.ts')
    return serveSchemaRegistry(ports, config, config.schemaRegistryListener, () => (this.hasStarted ? this.broker : null))
  }

  get isStopping(): boolean {
    return this.stopping !== null
  }

  brokerStatus(): BrokerStatus | null {
    return this.broker?.status() ?? null
  }

  controllerStatus(): Promise<ControllerStatus | null> {
    return this.controller?.status() ?? Promise.resolve(null)
  }

  /** Resolves when all roles are serving. Rejects with StartProblem, NetworkError, DiskError. */
  async start(resourcesPath = ''): Promise<void> {
    const { config, ports } = this
    const { descriptors } = ports.disk
    checkDescriptorLimit(ports.log, ports.connectionBudget)
    beforeLoadingPackages((name) => descriptors.waitingIfShort(() => descriptors.checkAvailable(name)))
    // Until the delayed changes are done, the checks would read replaced files and miss new ones.
    if (ports.busyFiles !== null) {
      this.lockDirectories((directory) => ports.disk.exists(directory))
      await this.finishLastRun()
      if (this.isStopping) return
    }
    const identities = this.checkStorage()
    if (ports.busyFiles === null) this.lockDirectories()
    closeLogDirectories([...identities.keys()], ports.log)
    collectPeriodically(ports.clock, () => largeFrames.hasUncounted)
    // Start both concurrently. The broker waits for the cluster metadata anyway.
    const starting = [this.startController(identities), this.startBroker(resourcesPath)]
    try {
      await Promise.all(starting)
      this.hasStarted = true
      // Loading code and logs blocks the event loop, which is harmless before the node is in service.
      watchLoop(ports.clock, ports.log, 'main', config.brokerSessionTimeoutMs / 4)
    } finally {
      // If one role fails, a later failure of the other must not become an unhandled rejection.
      for (const part of starting) part.catch(() => {})
    }
  }

  private lockDirectories(isIncluded = (_directory: string) => true): void {
    const { config, ports } = this
    const ballast = new Ballast({ ...ports, disk: ports.systemDisk }, config.metadataLogDir, config.metadataBallastBytes)
    lockWorkingDirectories((path) => {
      if (isIncluded(dirname(path))) withBallastRetry(ballast, () => ports.systemDisk.lockEarly(path))
    }, config)
  }

  /** A refused start leaves no lock files. @throws StartProblem */
  private checkStorage(): Identities {
    const { config, ports } = this
    try {
      const identities = ports.disk.descriptors.waitingIfShort(() => checkDirectories(ports.disk, config, this.propertiesPath))
      logStart(ports.log, config, identities)
      applyMemoryLimit(ports, config)
      checkFeatureLevels(ports.disk, config, this.propertiesPath)
      return identities
    } catch (error) {
      ports.systemDisk.releaseEarlyLocks()
      throw error
    }
  }

  /** The node's metrics in Prometheus's text format. Rejects with RangeError if `options.families` has an unknown name. */
  async scrape(options: ScrapeOptions = {}): Promise<string> {
    this.scraper ??= import('./metrics/scraper.ts').then(({ Scraper }) => new Scraper(this.ports.log))
    const scraper = await this.scraper
    const parts = [this.broker, this.watchdog, this.controller].filter((part) => part !== null)
    const collectMetrics = async (writer: MetricWriter): Promise<void> => {
      const { tlsStores } = this.ports
      const { certificates = [], storeProblems = [] } = (await this.controllerStatus()) ?? {}
      writeCertificateMetrics(writer, [...tlsStores.certificates(), ...certificates], [...tlsStores.problems(), ...storeProblems])
    }
    return scraper.scrape([...parts, { collectMetrics }], options)
  }

  /** Stops the broker first, so that it can transfer its leaderships while the controller still runs. Resolves with false if it stalls. */
  stop(): Promise<boolean> {
    this.stopping ??= this.stopGracefully()
    return this.stopping
  }

  private async stopGracefully(): Promise<boolean> {
    this.stopped.abort()
    const orderly = async (): Promise<void> => {
      await this.broker?.stop()
      await this.controller?.stop()
      this.ports.busyFiles?.close()
      this.ports.systemDisk.releaseEarlyLocks()
    }
    // The clock's timers do not keep the process alive, and a stalled shutdown must not exit with status 0.
    const keepAlive = setInterval(() => {}, shutdownStallMsMax)
    return watchShutdown(this.ports, orderly(), () => this.shutdownProgress()).finally(() => clearInterval(keepAlive))
  }

  /** Disk calls count only while the logs close. Before that, client traffic would hide a stall. */
  private shutdownProgress(): number {
    if (this.broker === null) return 0
    const { steps, isClosingLogs } = this.broker.shutdownProgress
    return steps + (isClosingLogs ? diskActivity.syncsAndCloses : 0)
  }

  private async finishLastRun(): Promise<void> {
    const { config, ports } = this
    // Nothing else keeps the process alive yet.
    const keepAlive = setInterval(() => {}, busyRetryMs)
    const finished = awaitDelayedChanges({ ...ports, disk: ports.systemDisk }, directoriesOf(config), () => this.isStopping)
    await finished.finally(() => clearInterval(keepAlive))
  }

  private async startController(identities: Identities): Promise<void> {
    const { config } = this
    if (!config.processRoles.includes('controller')) return
    const identity = identities.get(config.metadataLogDir)
    if (identity === undefined) throw new StartProblem(exitCodes.directory, `${config.metadataLogDir} is not formatted.`)
    this.controller = new ControllerWorker(
      this.ports,
      { config, identity, descriptorCounters: this.ports.connectionBudget.counters, logLevels: this.logLevels.slots },
      this.onFailed,
    )
    await this.controller.start()
  }

  private async startBroker(resourcesPath: string): Promise<void> {
    const { config } = this
    if (!config.processRoles.includes('broker')) return
    const broker = await createBroker(this.ports, config, (reason) => this.onFailed(new StartProblem(exitCodes.failed, reason)))
    this.broker = broker
    if (this.stopping !== null) return
    await broker.start()
    prefetchPeerNames(this.ports, config, () => broker.metadata.image)
    this.watchdog = new Watchdog(this.ports, broker)
    this.watchdog.start()
    saveCodeCacheWhenWarm()
    if (resourcesPath !== '')
      await (await import('./start-resources.ts')).createResources(this.ports, broker, resourcesPath, this.stopped.signal)
    this.ports.log.write('info', 'broker-running', runningMessage(config))
  }
}

/** Testcontainers waits for these words of Kafka's BrokerLifecycleManager and KafkaRaftServer or, with ZooKeeper, of KafkaServer. */
function runningMessage({ nodeId, zookeeper }: ServerConfig): string {
  const message = 'The broker has been unfenced. Transitioning from RECOVERY to RUNNING. Kafka Server started.'
  return zookeeper === null ? message : `${message} [KafkaServer id=${nodeId}] started.`
}

function checkDescriptorLimit(log: Log, { limit, shares }: DescriptorBudget): void {
  if (limit < descriptorLimitMin) {
    throw new StartProblem(
      exitCodes.directory,
      `The file descriptor limit of ${limit} is too low to run a node. Raise it to 1024 or more (ulimit -n, or LimitNOFILE with systemd).`,
    )
  }
  log.write(
    'info',
    'file-descriptor-budget',
    `The file descriptor limit of ${limit} allows ${shares.clients} client connections and ${shares.logFiles} open log files.`,
    { limit, ...shares },
  )
}
