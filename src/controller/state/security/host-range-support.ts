import type { NodeId } from '../../../base/units.ts'
import { enforcesHostRanges } from '../../../metadata/host-range-feature.ts'
import { done, type Outcome, refused } from '../outcome.ts'
import type { ControllerState } from '../state.ts'

/**
 * A node without CIDR support compares a range as text, and so admits the clients that a DENY names. Every registered broker counts. Only
 * the controllers in `controllerIds` count, because the registration of a retired controller cannot be removed.
 */
export function hostRangeRefusal({ image, settings }: ControllerState, controllerIds: readonly NodeId[]): Outcome {
  const broker = [...image.brokers.all()].find((it) => !enforcesHostRanges(it.features))
  if (broker !== undefined)
    return refusal(`broker ${broker.id} runs a release that would ignore it. Upgrade or unregister that broker first`)
  for (const id of controllerIds) {
    if (id === settings.nodeId || image.brokers.byId(id) !== undefined) continue
    const controller = image.controllers.byId(id)
    if (controller === undefined)
      return refusal(
        `controller ${id} has not registered, and might ignore it. Start that controller, with metadata.version 3.7-IV0 or later`,
      )
    if (!enforcesHostRanges(controller.features))
      return refusal(`controller ${id} runs a release that would ignore it. Upgrade or remove that controller first`)
  }
  return done
}

function refusal(reason: string): Outcome {
  return refused('UNSUPPORTED_VERSION', `Cannot create an ACL with a CIDR host: ${reason}.`)
}
