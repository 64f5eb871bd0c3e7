import { setMainFile } from '../../base/lazy-package.ts'
import { optional } from '../arguments/checks.ts'
import { connectionKeys, connectionOf, withIgnoredKeys } from './connection-options.ts'
import { check } from '../arguments/library-checks.ts'
import { OdradekError } from '../../base/odradek-error.ts'
import { ignoredRegistryKeys } from '../../config/ignored-security-keys.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import { registrySettings, type SchemaRegistrySettings } from '../../config/schema-registry-settings.ts'
import { senderKindOf } from '../../protocol/senders.ts'
import { clientPorts } from '../../node/system/client-ports.ts'
import { clearInterval, setInterval } from '../../node/system/real-timers.ts'
import { CodecUnavailableError, compress } from '../../protocol/compression/compression.ts'
import { openClient } from '../client.ts'
import type { Client, Compression, ConnectOptions, ConsumeOptions, Consumer, PausableWorker } from '../types.ts'
import { nameOf } from '../values.ts'
import { permitOfProcess } from '../worker/suspect-permit.ts'
import { workCallOf } from '../worker/work-call.ts'
import {
  checkClose,
  checkConsume,
  checkFunction,
  checkPartitioner,
  checkPartitions,
  checkPause,
  checkSeek,
  checkSend,
  checkSignal,
  checkTransaction,
  checkWork,
} from './arguments.ts'
import { callTracker } from './call-tracker.ts'
import { throwingPublicErrors, withPublicError } from './public-errors.ts'
import { codecServices } from './registry-access.ts'
import { createReporter } from './reporter.ts'
import { createTracer, tracedHandler, tracedJobHandler, traceTransaction } from './tracing.ts'

const keys = [
  ...connectionKeys,
  'clientId',
  'compression',
  'bufferBytes',
  'partitioner',
  'rack',
  'sendTimeoutMs',
  'schemaRegistry',
  'onError',
] as const
const compressions = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const
const keepAliveMs = 60_000

export async function connectClient(options: ConnectOptions): Promise<Client> {
  setMainFile(process.argv[1])
  const given = check.options('the options of connect', options, keys)
  const { schemaRegistryOptions, ignored: ignoredOfBrokers, ...connection } = connectionOf(given)
  const clientId = optional(given.clientId, (it) => check.string('clientId', it)) ?? 'odradek-client'
  // A site that redirects its clients does not redirect nodes and tools.
  if (senderKindOf(clientId) !== 'client') throw check.error(`clientId ${JSON.stringify(clientId)} is reserved for nodes and tools.`)
  const onError = optional(given.onError, (it) => checkFunction('onError', it))
  const reporter = createReporter(clientId, onError)
  const registryOptions = registryOptionsOf(given.schemaRegistry, schemaRegistryOptions)
  const registry = registryOf(registryOptions, given.schemaRegistry !== undefined)
  const ignored = [...ignoredOfBrokers, ...ignoredRegistryKeys(registryOptions)]
  const settings = {
    codec: optional(given.compression, checkCompression),
    partitioner: optional(given.partitioner, checkPartitioner),
    rack: optional(given.rack, (it) => check.string('rack', it)),
    bufferBytes: optional(given.bufferBytes, (it) => check.integer('bufferBytes', it, 1, Number.MAX_SAFE_INTEGER)),
    sendTimeoutMs: optional(given.sendTimeoutMs, (it) => Math.ceil(check.duration('sendTimeoutMs', it, 1))),
  }
  const [server] = connection.bootstrap
  const traced = { clientId, server: server && { host: server.host, port: server.port } }
  const closed = new AbortController()
  // Neither the sockets nor the clock's timers keep the process alive.
  const keepAlive = setInterval(() => {}, keepAliveMs).unref()
  const client = await openClient(clientPorts({ unref: true }), {
    ...connection,
    ...settings,
    clientId,
    reporter,
    checkSend,
    tracer: createTracer(traced),
    tracker: callTracker,
    suspectPermit: permitOfProcess(),
    codecServices: (admin) => codecServices(async (load) => (await load()).clientFormats(admin, registry, reporter, closed.signal)),
    onBusy: (isBusy) => {
      if (isBusy) keepAlive.ref()
      else keepAlive.unref()
    },
    onClosed() {
      clearInterval(keepAlive)
      closed.abort()
    },
  }).catch((error: unknown) => {
    throw withIgnoredKeys(error, ignoredOfBrokers)
  })
  if (ignored.length > 0) reporter.onError(new OdradekError('OPTION_IGNORED', ignored.join(' ')))

  function consumeWith(method: 'consume' | 'consumeBatches') {
    return (consumeOptions: ConsumeOptions, handler: unknown): Consumer => {
      const checked = checkConsume(consumeOptions)
      if (checked.batchSize !== undefined && method === 'consume') throw check.error('batchSize needs consumeBatches.')
      const own = checked.onError && createReporter(clientId, checked.onError).onError
      const consumer = client[method](
        { ...checked, onError: own },
        tracedHandler(traced, checked.group, checkFunction('The handler', handler)),
      )
      return {
        ...consumer,
        ready: withPublicError(consumer.ready),
        finished: withPublicError(consumer.finished),
        seek: throwingPublicErrors((target) => consumer.seek(checkSeek(target))),
        pause: throwingPublicErrors((partitions) => consumer.pause(checkPartitions(partitions))),
        resume: throwingPublicErrors((partitions) => consumer.resume(checkPartitions(partitions))),
        close: (it) => consumer.close(checkClose(it)),
      }
    }
  }
  return {
    send: client.send,
    async waitForBuffer(waitOptions) {
      await client.waitForBuffer({ signal: checkSignal(check.options('the options of waitForBuffer', waitOptions, ['signal']).signal) })
    },
    consume: throwingPublicErrors(consumeWith('consume')),
    consumeBatches: throwingPublicErrors(consumeWith('consumeBatches')),
    work: throwingPublicErrors((...all: readonly unknown[]): PausableWorker => {
      const call = workCallOf(all)
      const checked = checkWork(call)
      const own = checked.onError && createReporter(clientId, checked.onError).onError
      const group = call.queue === null ? checked.group : nameOf(call.queue)
      const rest = [{ ...checked, onError: own }, tracedJobHandler(traced, group, checkFunction('The handler', call.handler))] as const
      const worker = call.queue === null ? client.work(...rest) : client.work(call.queue, ...rest)
      return {
        ...worker,
        ready: withPublicError(worker.ready),
        pause: throwingPublicErrors((it) => worker.pause(checkPause(it))),
        close: (it) => worker.close(checkClose(it)),
      }
    }),
    async transaction(work, transactionOptions): Promise<Awaited<ReturnType<typeof work>>> {
      checkFunction('The first argument of transaction', work)
      const checked = checkTransaction(transactionOptions)
      return await traceTransaction(traced, checked.id, () => client.transaction(work, checked))
    },
    close: (it) => client.close(checkClose(it)),
    [Symbol.asyncDispose]: () => client.close(),
  }
}

function checkCompression(value: unknown): Compression {
  const codec = check.oneOf('compression', value, compressions)
  try {
    compress(codec, Buffer.alloc(1))
  } catch (cause) {
    if (!(cause instanceof CodecUnavailableError)) throw cause
    const advice = "Install that package beside the application's bundle, or use compression: 'gzip'."
    throw new OdradekError('UNSUPPORTED_COMPRESSION_TYPE', `Cannot compress with ${codec}: ${cause.message.split('\n')[0]}. ${advice}`, {
      cause,
    })
  }
  return codec
}

function registryOptionsOf(value: unknown, ofFile: () => ConfigLayer): ConfigLayer {
  const isUrl = typeof value === 'string' || Array.isArray(value)
  const given = isUrl ? { url: String(value) } : check.properties('schemaRegistry', value ?? {})
  return new Map([...ofFile(), ...Object.entries(given).map(([key, it]) => [key.replace(/^schema\.registry\./, ''), it] as const)])
}

/** Null stands for the cluster's own registry. */
function registryOf(options: ConfigLayer, needsUrl: boolean): SchemaRegistrySettings | null {
  const refuse = (name: string, message: string): never => {
    throw check.error(`schemaRegistry: ${name} ${message}.`)
  }
  return registrySettings(options, refuse) ?? (needsUrl ? refuse('url', 'is missing') : null)
}
