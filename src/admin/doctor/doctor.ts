import { addressOf } from '../../base/address.ts'
import { plaintext } from '../../config/client-security.ts'
import { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { describeConfigs } from '../../network/client/configs.ts'
import { describeTopics } from '../topics.ts'
import { listAcls } from '../acls.ts'
import { accessFindings } from './access-findings.ts'
import { advertisedFinding, bootstrapFinding, type Reached } from './address-findings.ts'
import { probeAddress, type Responder } from './address-probe.ts'
import type { Finding } from './findings.ts'
import { kafkajsProducerFindings, kafkajsWorkaroundKey } from './kafkajs-producers.ts'
import { remoteStorageFindings } from './remote-storage.ts'
import { objectStoreKeys } from '../../config/tables/object-store.ts'
import { riskySettings, type TopicSettings } from './risky-settings.ts'
import { slowReadFindings, verificationWindowKey } from './slow-reads.ts'
import { repairKeys } from '../../config/tables/repair.ts'
import { nodeWaitMs } from '../brief-wait.ts'
import { readRepairStatus } from '../health/read-state.ts'
import { driftRemedy, readDataSettings, settingDrift } from '../health/setting-drift.ts'

/** An address that drops packets costs this much per attempt. */
const probeWaitMs = 3_000
const topicKeys = ['min.insync.replicas', 'unclean.leader.election.enable']

const repairOff: Finding = {
  level: 'warning',
  code: 'replica-repair-off',
  brokerId: null,
  message: 'Replica repair is off, so the partitions of a lost broker stay under-replicated until an operator reassigns them.',
  remedy: `Set ${repairKeys.repairDelayMs.name}=900000 for the cluster.`,
}

/** Checks the cluster as a client on this machine sees it, and leaves it unchanged. Rejects only if the client is closed. */
export async function diagnose(client: AdminClient): Promise<readonly Finding[]> {
  const { bootstrap, security = plaintext, signal } = client.options
  const context = { ports: client.ports, security, timeoutMs: nodeWaitMs(client, probeWaitMs), signal }
  const bootstrapped = await Promise.all(bootstrap.map(async (address) => ({ address, result: await probeAddress(context, address) })))
  const findings = bootstrapped.map(({ address, result }) => bootstrapFinding(address, result, security.protocol))
  const [first, ...rest] = bootstrapped.flatMap(({ address, result }) => (result.kind === 'broker' ? [{ address, responder: result }] : []))
  if (first === undefined) return findings
  const isOwn = ({ clusterId }: Responder): boolean => clusterId === first.responder.clusterId
  for (const { address } of rest.filter((it) => !isOwn(it.responder))) {
    const message = `The bootstrap addresses ${addressOf(first.address)} and ${addressOf(address)} belong to different clusters.`
    findings.push({ level: 'problem', code: 'wrong-cluster', brokerId: null, message, remedy: 'Remove one from the bootstrap servers.' })
  }
  const reached: [Reached, ...Reached[]] = [first, ...rest.filter((it) => isOwn(it.responder))]
  const { brokers } = first.responder
  const advertised = await Promise.all(brokers.map(async (broker) => ({ broker, result: await probeAddress(context, broker) })))
  findings.push(...advertised.map(({ broker, result }) => advertisedFinding(broker, result, reached, security.protocol)))

  const responders = [...bootstrapped, ...advertised].flatMap(({ result }) => (result.kind === 'broker' && isOwn(result) ? [result] : []))
  const configs = new Map(responders.flatMap((it) => (it.nodeId === null ? [] : [[it.nodeId, it.configs] as const])))
  // This client stays with the bootstrap address that is known to work.
  const direct = new AdminClient(client.ports, { ...client.options, bootstrap: [first.address] })
  try {
    findings.push(...riskySettings({ liveBrokers: brokers.length, brokers: configs, topics: await topicSettings(direct) }))
    // Only the controller's value counts. The brokers' keys show whether the cluster has the feature.
    const canRepair = brokers.length >= 3 && [...configs.values()].some((it) => it.has(repairKeys.repairDelayMs.name))
    if (canRepair && (await readRepairStatus(direct))?.isEnabled === false) findings.push(repairOff)
    if (configs.size === 0) findings.push(unchecked("this user may not describe the brokers' configuration."))
    const reachable = advertised.filter(({ broker, result }) => result.kind === 'broker' && isOwn(result) && result.nodeId === broker.id)
    const described = reachable.map(({ broker }) => broker.id)
    for (const { message } of settingDrift(await readDataSettings(direct, described)))
      findings.push({ level: 'warning', code: 'settings-differ', brokerId: null, message, remedy: driftRemedy })
    const withStore = described.filter((id) => configs.get(id)?.get(objectStoreKeys.url.name))
    findings.push(...(await remoteStorageFindings(direct, withStore)))
    const withWorkarounds = described.filter((id) => configs.get(id)?.has(kafkajsWorkaroundKey))
    findings.push(...(await kafkajsProducerFindings(direct, withWorkarounds)))
    const withRanges = described.filter((id) => configs.get(id)?.has(verificationWindowKey))
    findings.push(...(await slowReadFindings(direct, withRanges)))
    // Kafka's plugins can match other principals.
    const own = new Map([...configs].filter(([, it]) => it.get('authorizer.class.name') && it.has('odradek.console.enable')))
    if (own.size > 0) findings.push(...accessFindings(own, await listAcls(direct, [{}])))
  } catch (error) {
    if (!(error instanceof AdminError) || error.code === 'CANCELLED') throw error
    findings.push(unchecked(error.message))
  } finally {
    direct.close()
  }
  return findings
}

function unchecked(reason: string): Finding {
  return {
    level: 'warning',
    code: 'settings-unchecked',
    brokerId: null,
    message: `Some settings were not checked: ${reason}`,
    remedy: null,
  }
}

async function topicSettings(client: AdminClient): Promise<readonly TopicSettings[]> {
  const topics = await describeTopics(client, null)
  const resources = topics.map(({ name }) => ({ type: 'topic', name }) as const)
  const described = await describeConfigs(client, resources, { keys: topicKeys, ignoreMissing: true })
  const configs = new Map(described.map((it) => [it.name, new Map(it.configs.map(({ name, value }) => [name, value ?? '']))]))
  return topics.map(({ name, partitions }) => ({
    name,
    replicationFactor: partitions.reduce((lowest, { replicas }) => Math.min(lowest, replicas.length), Infinity),
    configs: configs.get(name) ?? new Map<string, string>(),
  }))
}
