import type { NodeId } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, check } from '../../network/client/admin-error.ts'
import type { Message, Tagged } from '../../protocol/schema.ts'
import { setAsideResultField } from '../../protocol/set-aside.ts'
import { alterDeletedReplicas } from '../restore/deleted-topics.ts'

/** Sends a read or a discard to one broker. `action` completes "Cannot ..." in errors. */
export async function requestSetAside(
  client: AdminClient,
  broker: NodeId,
  action: string,
  field: Tagged,
): Promise<Message<typeof setAsideResultField.schema>> {
  const result = setAsideResultField.read(await alterDeletedReplicas(client, broker, action, field))
  if (result === null) throw new AdminError('UNSUPPORTED_VERSION', `Cannot ${action}: broker ${broker} runs Kafka.`)
  check(result.errorCode, action, result.errorMessage)
  return result
}
