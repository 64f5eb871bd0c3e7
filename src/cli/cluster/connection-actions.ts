import { type ConnectionQuery, listConnections } from '../../admin/connections.ts'
import { addressOf } from '../../base/address.ts'
import type { Millis } from '../../base/units.ts'
import { exitCodes } from '../../node/exit-codes.ts'
import type { Context } from './context.ts'
import { counted, table, timeUnits } from './output.ts'

export async function list(context: Context, query: ConnectionQuery): Promise<number> {
  const result = await listConnections(context.client, query)
  context.print(result, () =>
    table(
      ['USER', 'MECHANISM', 'CLIENT-ID', 'SOFTWARE', 'ADDRESS', 'LISTENER', 'BROKERS', 'CONNECTIONS', 'AGE', 'IDLE'],
      result.entries.map((it) => [
        it.user,
        it.mechanism,
        it.clientId || null,
        it.softwareName === '' ? null : `${it.softwareName}/${it.softwareVersion}`,
        it.port === null ? it.address : addressOf({ host: it.address, port: it.port }),
        it.listener,
        it.brokers,
        it.connections,
        shortTime(it.ageMs),
        shortTime(it.idleMs),
      ]),
    ),
  )
  if (result.omitted > 0)
    context.note(`Left out ${result.omitted} of ${counted(result.total, 'connection')}. Add a filter, or raise --limit.`)
  for (const { broker, message } of result.failures) context.note(`The connections of broker ${broker} are missing. ${message}`)
  return result.failures.length === 0 ? exitCodes.ok : exitCodes.unhealthy
}

/** In the largest whole unit. */
function shortTime(ms: Millis): string {
  const [unit, unitMs] = timeUnits.find(([, size]) => ms >= size) ?? ['s', 1_000]
  return `${Math.floor(ms / unitMs)}${unit}`
}
