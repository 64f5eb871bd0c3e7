import { assert } from '../../base/assert.ts'
import type { Millis } from '../../base/units.ts'
import { lastBackupsOf, lastBackupsRecord } from '../../metadata/last-backups.ts'
import { backupLengthsMax } from '../../protocol/messages/record-backup.ts'
import type { ControllerRequest, ControllerResponse, RequestContext } from './commands.ts'
import { done, refused } from './outcome.ts'
import type { ControllerState, RecordBatch } from './state.ts'

/** Keeps the config value below 32,767 bytes. The oldest entry gives way, as when each backup goes to a new directory. */
const entriesMax = 32
/** Allows for a daily timer. */
const maxAgeMsDefault: Millis = 26 * 3_600_000

/** RecordBackup (20202). A backup of the whole cluster also replaces the location's entries for selected topics, since it contains them. */
export function recordBackup(
  { image }: ControllerState,
  request: ControllerRequest<'recordBackup'>,
  { receivedAt }: RequestContext,
  out: RecordBatch,
): ControllerResponse<'recordBackup'> {
  assert(receivedAt !== undefined, 'RecordBackup has the time of the controller')
  const { location, selection, id } = request
  for (const field of ['location', 'selection', 'id'] as const)
    if (request[field].length > backupLengthsMax[field] || /[^ -~]/.test(request[field]))
      return refused('INVALID_REQUEST', `The ${field} must have at most ${backupLengthsMax[field]} printable ASCII characters.`)
  if (location === '') return refused('INVALID_REQUEST', 'The location is empty.')
  if (!Number.isSafeInteger(request.maxAgeMs) || request.maxAgeMs < 0) return refused('INVALID_REQUEST', 'The maximum age is out of range.')
  const before = lastBackupsOf(image)
  const isWhole = selection === '' && !request.hasExclusions
  const replaced = before.filter((it) => it.location === location && (isWhole || it.selection === selection))
  const maxAgeMs = request.maxAgeMs || (replaced.find((it) => it.selection === selection)?.maxAgeMs ?? maxAgeMsDefault)
  const after = before.filter((it) => !replaced.includes(it))
  if (id !== '') after.push({ location, selection, id, maxAgeMs, recordedAt: Math.floor(receivedAt) })
  if (id !== '' || replaced.length > 0) out.add('config', lastBackupsRecord(after.slice(-entriesMax)))
  return done
}
