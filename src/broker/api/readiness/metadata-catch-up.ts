import type { Millis } from '../../../base/units.ts'
import { apiVersionsVersion, software } from '../../../network/client/negotiation.ts'
import { apis } from '../../../protocol/apis.ts'
import { NoControllerError } from '../../channels/controller-channel.ts'
import { waitAtMost } from '../../../base/concurrency/bounded-waits.ts'
import type { ForwardingContext } from '../../channels/forwarding.ts'

/** Counts from the start of a round, so an unreachable controller delays only the requests that arrive in this time. */
export const catchUpWaitMsMax: Millis = 500

/**
 * Waits until this broker has applied the metadata that the active controller has committed. A round reads the controller's offset from
 * its ApiVersions response, which needs no ACL, and ends when the image reaches that offset. All callers share one round at a time.
 */
export class MetadataCatchUp {
  private readonly broker: ForwardingContext
  private round: Promise<void> | null = null

  constructor(broker: ForwardingContext) {
    this.broker = broker
  }

  async wait(): Promise<void> {
    // A round in progress may have read the offset before the change that the caller needs.
    await this.round
    await (this.round ??= waitAtMost(this.broker.clock, catchUpWaitMsMax, this.runRound()))
  }

  private async runRound(): Promise<void> {
    const { broker } = this
    const timeoutMs = broker.config.requestTimeoutMs
    try {
      const { finalizedFeaturesEpoch } = await broker.controller.request(apis.apiVersions, apiVersionsVersion, software, {
        timeoutMs,
        errorOf: (response) => response.errorCode,
      })
      await broker.waitForMetadata(finalizedFeaturesEpoch, timeoutMs)
    } catch (error) {
      if (!(error instanceof NoControllerError)) throw error
    } finally {
      this.round = null
    }
  }
}
