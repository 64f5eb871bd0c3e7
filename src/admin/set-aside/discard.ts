import type { AdminClient } from '../../network/client/admin-client.ts'
import { discardSetAsideField } from '../../protocol/set-aside.ts'
import type { SetAsideEntry } from './list.ts'
import { requestSetAside } from './request.ts'

/** Erases every copy of the entries. A copy that is already gone is no error. */
export async function discardSetAside(client: AdminClient, entries: readonly Pick<SetAsideEntry, 'copies'>[]): Promise<void> {
  for (const { broker, path } of entries.flatMap((it) => it.copies))
    await requestSetAside(client, broker, `discard ${path} on broker ${broker}`, discardSetAsideField.write({ path }))
}
