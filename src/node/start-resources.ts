// The image's ODRADEK_RESOURCES. A restarted node may hold an old file, so a node only creates missing resources, and reports the rest.
import { abbreviated } from '../admin/abbreviated.ts'
import { listedControllerCount } from '../config/controller-count.ts'
import { applyResources, planResources } from '../admin/resources/apply.ts'
import { changeText, fitToBrokers, onlyMissing } from '../admin/resources/at-start.ts'
import { loadResources } from '../admin/resources/file/load.ts'
import { warningsOf } from '../admin/resources/report.ts'
import type { Change } from '../admin/resources/step.ts'
import { messageOf } from '../base/log-text.ts'
import type { Ports } from '../base/ports.ts'
import type { Millis } from '../base/units.ts'
import type { BrokerNode } from '../broker/broker-node.ts'
import { withLocalRoute } from '../broker/channels/local-route.ts'
import { interBrokerSecurity } from '../config/node-security.ts'
import { isLoopbackHost } from '../config/listeners.ts'
import { AdminClient } from '../network/client/admin-client.ts'
import { hasCode } from '../network/client/admin-error.ts'
import { clientIdOf } from '../protocol/senders.ts'

const timeoutMs: Millis = 30_000
/** The other brokers have five minutes to start. */
const retryMs: Millis = 2_000
const attemptsMax = 150

/** Only a single broker waits for the result: in a cluster, the next broker may start only once this one is ready. It never rejects. */
export async function createResources(ports: Ports, broker: BrokerNode, path: string, stopped: AbortSignal): Promise<void> {
  const isSingle = isSingleBroker(broker)
  const client = clientOf(ports, broker, stopped)
  const done = create(ports, client, path, isSingle)
    .catch((error: unknown) => {
      const message = `Cannot apply ${path}. The broker keeps running. Correct the cause and run "odradek apply -f": ${messageOf(error)}`
      if (!stopped.aborted) ports.log.write('error', 'resources-failed', message)
    })
    .finally(client.close)
  if (isSingle) await done
}

async function create({ log }: Ports, client: AdminClient, path: string, isSingle: boolean): Promise<void> {
  const warn = (text: string): void => log.write('warn', 'resources-warning', `${path}: ${text}`)
  const loaded = await loadResources(path, process.env)
  const resources = isSingle ? fitToBrokers(loaded, 1, warn) : loaded
  const onChange = (it: Change): void => log.write('info', 'resource-created', `${path}: ${changeText(it)}.`)
  const options = { skipsUnenforced: true, onChange }
  for (let attempt = 1; ; attempt += 1) {
    try {
      warningsOf(await applyResources(client, onlyMissing(resources), options)).forEach(warn)
      break
    } catch (error) {
      if (isSingle || attempt === attemptsMax || hasCode(error, 'CANCELLED')) throw error
      if (attempt === 1) warn(`Retrying, because other brokers may be starting: ${messageOf(error)}`)
      await client.sleep(retryMs)
    }
  }
  const differences = await planResources(client, resources, options).then(
    ({ steps, drift }) => abbreviated([...new Set([...steps, ...drift].map((it) => `${it.kind} ${it.name}`))]),
    (error: unknown) => (hasCode(error, 'CANCELLED') ? '' : messageOf(error)),
  )
  if (differences !== '') warn(`A node only creates missing resources. Run "odradek apply -f" for the differences: ${differences}`)
}

/** The settings decide, because the first broker of a new cluster is alone too. */
function isSingleBroker({ config, metadata }: BrokerNode): boolean {
  const controllers = listedControllerCount(config)
  const brokers = Math.max(config.serverBrokers.count, [...metadata.image.brokers.all()].length)
  // No other host can reach such a controller.
  const isClosed = config.processRoles.includes('controller') && config.controllerQuorumVoters.some((it) => isLoopbackHost(it.host))
  return Math.max(config.offsetsTopicReplicationFactor ?? (isClosed ? 1 : Infinity), controllers, brokers) === 1
}

function clientOf(ports: Ports, { config, view }: BrokerNode, signal: AbortSignal): AdminClient {
  const bootstrap = [view.interBrokerEndpoint(config.nodeId) ?? []].flat()
  const options = { bootstrap, security: interBrokerSecurity(config), clientId: clientIdOf('resources', config.nodeId), timeoutMs, signal }
  return new AdminClient({ ...ports, network: withLocalRoute(ports.network, view) }, options)
}
