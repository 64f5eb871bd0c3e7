import type { NodeId, Uuid } from '../../base/units.ts'
import { objectStoreKeys } from '../../config/tables/object-store.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { check } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import { StoreCheckStep } from '../../protocol/messages/check-remote-storage.ts'
import type { Finding } from './findings.ts'

/** Has each broker use its remote store, and checks that they all share it. Rejects with AdminError. */
export async function remoteStorageFindings(client: AdminClient, brokerIds: readonly NodeId[]): Promise<readonly Finding[]> {
  const { entropy } = client.ports
  const findings = await Promise.all(
    brokerIds.map(async (brokerId) => {
      const problem = await runStep(client, brokerId, 'probe', entropy.uuid())
      const message = `Broker ${brokerId} can write, read, list and delete in the remote store.`
      return problem === null
        ? ({ level: 'ok', code: 'remote-storage', brokerId, message, remedy: null } as const)
        : failed(brokerId, problem)
    }),
  )
  const [writer, ...readers] = brokerIds.filter((_, at) => findings[at]?.level === 'ok')
  if (writer === undefined || readers.length === 0) return findings
  const objectId = entropy.uuid()
  const problem = await runStep(client, writer, 'write', objectId)
  if (problem !== null) return [...findings, failed(writer, problem)]
  try {
    for (const brokerId of readers) {
      const reason = await runStep(client, brokerId, 'read', objectId)
      if (reason === null) continue
      const message = `Broker ${brokerId} cannot read an object that broker ${writer} wrote. ${reason}`
      const remedy = `Give all brokers the same ${objectStoreKeys.url.name}. A directory must be on a shared file system.`
      findings.push({ level: 'problem', code: 'remote-storage-not-shared', brokerId, message, remedy })
    }
  } finally {
    await runStep(client, writer, 'delete', objectId)
  }
  return findings
}

function failed(brokerId: NodeId, problem: string): Finding {
  const message = `Broker ${brokerId} cannot use the remote store. ${problem}`
  return { level: 'problem', code: 'remote-storage-failed', brokerId, message, remedy: null }
}

async function runStep(client: AdminClient, brokerId: NodeId, step: keyof typeof StoreCheckStep, objectId: Uuid): Promise<string | null> {
  const request = { step: StoreCheckStep[step], objectId, timeoutMs: Math.floor(client.options.timeoutMs / 2) }
  const { errorCode, problem } = await client.toBroker(brokerId, apis.checkRemoteStorage, request)
  check(errorCode, 'check the remote store')
  return problem
}
