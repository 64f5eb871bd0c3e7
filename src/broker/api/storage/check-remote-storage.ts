import { probeContent, probeStore } from '../../../base/object-store-probe.ts'
import { type ObjectStore, type ObjectStoreSettings, StoreError } from '../../../base/object-store.ts'
import type { Ports } from '../../../base/ports.ts'
import { objectStoreKeys } from '../../../config/tables/object-store.ts'
import type { HandlersOf } from '../../../network/server/handlers.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { StoreCheckStep } from '../../../protocol/messages/check-remote-storage.ts'

const timeoutMsMax = 60_000

/** CheckRemoteStorage opens a store of its own, so it also works before tiering is enabled, and gets new credentials. */
export function checkRemoteStorageHandler(
  ports: Ports,
  clusterId: string,
  settings: ObjectStoreSettings | null,
): HandlersOf<'checkRemoteStorage'>['checkRemoteStorage'] {
  return async ({ step, objectId, timeoutMs }) => {
    const store = settings === null ? undefined : await ports.openObjectStore?.(settings)
    if (store === undefined) return { errorCode: ErrorCode.NONE, problem: `${objectStoreKeys.url.name} is not set.` }
    const limitMs = Math.max(0, Math.min(timeoutMs, timeoutMsMax))
    const timeout: { problem?: string } = {}
    const timer = ports.clock.after(limitMs, () => {
      timeout.problem = `${store.url} or its credential source did not respond within ${limitMs} ms.`
      store.close()
    })
    const problem = await runStep(store, step, `${clusterId}/probe-${objectId}`).finally(() => {
      timer.cancel()
      store.close()
    })
    return { errorCode: ErrorCode.NONE, problem, ...timeout }
  }
}

async function runStep(store: ObjectStore, step: number, key: string): Promise<string | null> {
  try {
    if (step === StoreCheckStep.write) await store.put(key, probeContent)
    else if (step === StoreCheckStep.read) await store.get(key)
    else if (step === StoreCheckStep.delete) await store.delete([key])
    else return await probeStore(store, key)
    return null
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    return error.message
  }
}
