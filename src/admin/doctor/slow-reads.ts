import type { SlowReadCause } from '../../base/ports.ts'
import type { NodeId } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { check } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import { slowReadsField } from '../../protocol/health-fields.ts'
import type { Finding } from './findings.ts'

export const verificationWindowKey = 'odradek.fetch.verification.window.ms'

const explanations = new Map(
  Object.entries({
    disabled: { reason: `${verificationWindowKey} is 0`, remedy: 'Remove that setting, unless every read must be verified.' },
    runtime: {
      reason: 'the runtime is not Node 26 or later on Linux (x64 or arm64)',
      remedy: 'If read throughput matters, run the brokers on Linux with Node 26.',
    },
    ffi: {
      reason: 'the system calls could not be loaded through node:ffi',
      remedy: "Restart without Node's --permission flag, and with /proc mounted.",
    },
    blocked: {
      reason: 'a seccomp filter refuses mincore or sendfile',
      remedy: "Allow both calls in the container's seccomp profile, or add SystemCallFilter=mincore to the systemd unit. Then restart.",
    },
    'file-system': {
      reason: 'the kernel has not confirmed any recent records as cached',
      remedy: 'Use a file system with a page cache, such as ext4 or XFS, outside a sandbox such as gVisor. Leave memory for that cache.',
    },
  } satisfies Record<SlowReadCause, { reason: string; remedy: string }>),
)

/** One warning for each cause that keeps some of these brokers from using sendfile. Kafka reports none. Rejects with AdminError. */
export async function slowReadFindings(client: AdminClient, brokerIds: readonly NodeId[]): Promise<readonly Finding[]> {
  const request = { topics: [], ...slowReadsField.write({ cause: '' }) }
  const ask = async (id: NodeId) => ({ id, response: await client.toBroker(id, apis.describeLogDirs, request) })
  const byCause = new Map<string, NodeId[]>()
  for (const { id, response } of await Promise.all(brokerIds.toSorted((a, b) => a - b).map(ask))) {
    check(response.errorCode, 'check the use of sendfile')
    const cause = slowReadsField.read(response)?.cause ?? ''
    if (cause !== '') byCause.getOrInsert(cause, []).push(id)
  }
  return [...byCause].map(([cause, ids]) => {
    const { reason, remedy } = explanations.get(cause) ?? { reason: cause, remedy: null }
    const message = `${ids.length === 1 ? 'Broker' : 'Brokers'} ${ids.join(', ')} cannot use sendfile, so fetches take more CPU time: ${reason}.`
    return { level: 'warning', code: 'slow-reads', brokerId: null, message, remedy }
  })
}
