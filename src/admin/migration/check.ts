import type { NodeId } from '../../base/units.ts'
import { version } from '../../base/version.ts'
import { ResourceType } from '../../config/alter.ts'
import { parseHostPort } from '../../config/listeners.ts'
import { METADATA_VERSION } from '../../metadata/supported-features.ts'
import { apis } from '../../protocol/apis.ts'
import type { AdminClient, Endpoint } from '../../network/client/admin-client.ts'
import { AdminError, check, hasCode } from '../../network/client/admin-error.ts'
import { describeCluster } from '../cluster.ts'
import { describeQuorum, type QuorumDescription, spareVoters } from '../quorum.ts'
import { describeTopics } from '../topics.ts'
import { featureFindings, mirroringAlternative, releaseFindings, zooKeeperMode } from './feature-findings.ts'
import { finding, merged, type MigrationFinding } from './findings.ts'
import { nodeFindings } from './node-findings.ts'
import { oldFormatFindings } from './old-formats.ts'
import { describeNodeSettings, describeResourceSettings, type NodeSettings } from './stored-settings.ts'
import { isTiered, overrideFindings, topicFindings } from './topic-findings.ts'

export interface MigrationReport {
  readonly clusterId: string
  /** The nodes whose configuration was read. */
  readonly inspectedNodeIds: readonly NodeId[]
  /** Blockers first. */
  readonly findings: readonly MigrationFinding[]
}

const software = { clientSoftwareName: 'odradek', clientSoftwareVersion: version }
const onNode = "run 'odradek config check server.properties' on the node"
const remedies = {
  broker: `Start the broker and run the check again, or ${onNode}. Remove a broker that will not return with 'odradek node remove'.`,
  controller: `Run the check where the controller listener is reachable, with its TLS and SASL settings in --controller-config, or ${onNode}.`,
  rights: 'Give this user DESCRIBE and DESCRIBE_CONFIGS on the cluster.',
  retry: "Check the cluster with 'odradek health', and run the check again.",
}

/**
 * Lists what would block or change if Odradek replaced the nodes of this cluster. It sends only requests that read. `controllerClient`
 * supplies the security settings for dedicated controllers. Rejects if no broker responds, or if the client is closed.
 */
export async function checkMigration(client: AdminClient, controllerClient: AdminClient = client): Promise<MigrationReport> {
  if ((await client.version(apis.metadata)) === undefined)
    throw new AdminError('INVALID_ARGUMENT', 'The bootstrap server is a controller. Pass the address of a broker.')
  const { clusterId } = await client.metadata([])
  const inspection = new Inspection(client, controllerClient)
  await inspection.run()
  return {
    clusterId: clusterId ?? '',
    inspectedNodeIds: [...inspection.nodes.keys()].sort((a, b) => a - b),
    findings: merged([...inspection.findings, mirroringAlternative]),
  }
}

class Inspection {
  readonly findings: MigrationFinding[] = []
  readonly nodes = new Map<NodeId, NodeSettings>()
  private readonly client: AdminClient
  private readonly controllerClient: AdminClient

  constructor(client: AdminClient, controllerClient: AdminClient) {
    this.client = client
    this.controllerClient = controllerClient
  }

  async run(): Promise<void> {
    const { client } = this
    const topics = await describeTopics(client, null)
    const live = (await client.metadata([])).brokers
    await Promise.all(live.map((it) => this.inspectNode(client, it.nodeId, it, remedies.broker)))
    // Before 4.0, Kafka does not list fenced brokers, but the partitions still name them.
    const registered = (await client.version(apis.describeCluster)) === undefined ? [] : (await describeCluster(client)).brokers
    const replicas = topics.flatMap(({ partitions }) => partitions.flatMap((it) => it.replicas))
    const brokerIds = new Set([...live.map((it) => it.nodeId), ...registered.map((it) => it.id), ...replicas])
    for (const id of [...brokerIds].filter((it) => !live.some(({ nodeId }) => nodeId === it)))
      this.add([finding('unchecked', 'node', [], 'The broker is fenced or stopped, so it was not inspected.', remedies.broker)], [id])

    if (await this.usesZooKeeper()) this.add([zooKeeperMode])
    else {
      const { finalizedFeatures } = await client.toAny(apis.apiVersions, software)
      this.add(featureFindings(new Map(finalizedFeatures.map((it) => [it.name, it.maxVersionLevel]))))
      await this.inspectControllers(brokerIds)
    }

    await this.attempt('topics', 'The topics were', remedies.retry, [], async () => {
      const settings = await describeResourceSettings(
        client,
        ResourceType.TOPIC,
        topics.map((it) => it.name),
      )
      this.add(topicFindings(topics, settings))
      // The first batch of a tiered topic would come from remote storage, and the topic is a blocker anyway.
      const led = topics
        .filter(({ name }) => !isTiered(settings.get(name)))
        .flatMap(({ name, partitions }) => partitions.map(({ partition, leader }) => ({ topic: name, partition, leader: leader ?? -1 })))
      this.add(await oldFormatFindings(client, led))
    })
    await this.attempt('groups', 'The configurations of groups were', remedies.retry, [], () => this.inspectGroups())
    if (this.nodes.size === 0 || this.fileValues('authorizer.class.name').length > 0) {
      const message = 'The cluster hides the topics that this user may not describe.'
      this.add([
        finding('unchecked', 'hidden-topics', [], message, 'Ignore this if the user is a super user or has DESCRIBE on all topics.'),
      ])
    }
  }

  private add(findings: Iterable<MigrationFinding>, nodeIds: readonly NodeId[] = []): void {
    for (const it of findings) this.findings.push({ ...it, nodeIds })
  }

  /** Turns a failure into a finding, so that the rest of the check continues. */
  private async attempt(
    code: string,
    subject: string,
    remedy: string,
    nodeIds: readonly NodeId[],
    work: () => Promise<void>,
  ): Promise<void> {
    try {
      await work()
    } catch (error) {
      if (!(error instanceof AdminError) || error.code === 'CANCELLED') throw error
      const advice = hasCode(error, 'CLUSTER_AUTHORIZATION_FAILED') ? remedies.rights : remedy
      this.add([finding('unchecked', code, [], `${subject} not inspected. ${error.message}`, advice)], nodeIds)
    }
  }

  /** The values of a key in the files of all inspected nodes, without empty ones. */
  private fileValues(key: string): string[] {
    return [...this.nodes.values()].flatMap(({ file }) => file.get(key) || [])
  }

  private inspectNode(client: AdminClient, id: NodeId, endpoint: Endpoint, remedy: string): Promise<void> {
    return this.attempt('node', 'The configuration was', remedy, [id], async () => {
      const { supportedFeatures } = await client.toEndpoint(endpoint, apis.apiVersions, software, { retry: false })
      this.add(releaseFindings(supportedFeatures.find((it) => it.name === METADATA_VERSION)?.maxVersion), [id])
      const settings = await describeNodeSettings(client, id, endpoint)
      this.nodes.set(id, settings)
      this.add(nodeFindings(settings), [id])
      // Kafka's controllers keep writing to ZooKeeper until its own migration is finalized.
      if (settings.file.get('zookeeper.metadata.migration.enable')?.trim().toLowerCase() === 'true') this.add([zooKeeperMode])
    })
  }

  private async usesZooKeeper(): Promise<boolean> {
    if ((await this.client.version(apis.describeQuorum)) === undefined) return true
    return this.fileValues('zookeeper.connect').length > 0 && this.fileValues('process.roles').length === 0
  }

  /** A controller that is also a broker has been inspected through its broker listener. */
  private async inspectControllers(brokerIds: ReadonlySet<NodeId>): Promise<void> {
    const controllers = new Map<NodeId, Endpoint | undefined>()
    for (const voter of this.fileValues('controller.quorum.voters').flatMap((it) => it.split(','))) {
      const [id = '', address = ''] = voter.trim().split('@')
      if (/^\d+$/.test(id)) controllers.set(Number(id), parseHostPort(address))
    }
    await this.attempt('quorum', 'The metadata quorum was', remedies.retry, [], async () => {
      const quorum = await describeQuorum(this.client)
      this.add(quorumFindings(quorum))
      for (const { id, endpoints } of quorum.voters) controllers.set(id, endpoints[0] ?? controllers.get(id))
    })
    const inspect = async ([id, endpoint]: [NodeId, Endpoint | undefined]): Promise<void> => {
      if (endpoint !== undefined) return this.inspectNode(this.controllerClient, id, endpoint, remedies.controller)
      this.add([finding('unchecked', 'node', [], "The controller's address is unknown.", `Instead, ${onNode}.`)], [id])
    }
    await Promise.all([...controllers].filter(([id]) => !brokerIds.has(id)).map(inspect))
  }

  /** Version 0 of ListConfigResources, before Kafka 4.1, cannot list groups. */
  private async inspectGroups(): Promise<void> {
    const { client } = this
    if (((await client.version(apis.listConfigResources)) ?? 0) < 1) return
    const { errorCode, configResources } = await client.toAny(apis.listConfigResources, { resourceTypes: [ResourceType.GROUP] })
    check(errorCode, 'list the groups that have a configuration')
    const names = configResources.map((it) => it.resourceName)
    this.add(overrideFindings(ResourceType.GROUP, await describeResourceSettings(client, ResourceType.GROUP, names)))
  }
}

function quorumFindings({ voters }: QuorumDescription): MigrationFinding[] {
  if (spareVoters(voters) > 0) return []
  const message = `The quorum has ${voters.filter((it) => it.isCaughtUp).length} of ${voters.length} voters caught up, so it has no leader while one of them restarts.`
  return voters.every((it) => it.isCaughtUp)
    ? [finding('warning', 'small-quorum', [], message, 'Use three controllers, or plan for a pause of elections and metadata changes.')]
    : [finding('blocker', 'quorum-degraded', [], message, "Start the missing controllers, and run 'odradek health --wait'.")]
}
