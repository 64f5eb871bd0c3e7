import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { brokerError, check, onlyResult } from '../../network/client/admin-error.ts'
import { checkCountBound } from '../loss/bound.ts'
import { deletedOffsets, type DeletionOptions, offsetsCount } from './deleted-offsets.ts'
import { findGroup } from './describe-group.ts'

const activeReason = 'it has active members; stop its consumers first'

/** Deletes a group and its committed offsets. `validateOnly` only checks that the group exists and has no members. */
export async function deleteGroup(
  client: AdminClient,
  groupId: string,
  { validateOnly = false, bound }: DeletionOptions = {},
): Promise<void> {
  const action = `delete group ${groupId}`
  if (validateOnly) {
    const group = await findGroup(client, groupId)
    if (group === null) throw brokerError(ErrorCode.GROUP_ID_NOT_FOUND, action)
    if (group.members.length > 0) throw brokerError(ErrorCode.NON_EMPTY_GROUP, action, activeReason)
    return
  }
  if (bound !== undefined) checkCountBound(bound, offsetsCount((await deletedOffsets(client, groupId)).length))
  let attempts = 0
  const body = () => {
    attempts += 1
    return { groupsNames: [groupId] }
  }
  const response = await client.toCoordinator(groupId, apis.deleteGroups, body, {
    errorCodes: (it) => it.results.map(({ errorCode }) => errorCode),
  })
  const { errorCode, errorMessage } = onlyResult(response.results, action)
  // An earlier attempt whose response was lost may have deleted it.
  if (attempts > 1 && errorCode === ErrorCode.GROUP_ID_NOT_FOUND) return
  check(errorCode, action, errorCode === ErrorCode.NON_EMPTY_GROUP ? activeReason : errorMessage)
}
