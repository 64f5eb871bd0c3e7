import { PrivateField } from './private-field.ts'
import { int32 } from './schema.ts'

/**
 * In a BrokerHeartbeat response of a KRaft quorum with several voters: how soon the other voters can elect a successor of this controller.
 * Negative if they may already have done so.
 */
export const electionHorizonField = new PrivateField('ElectionHorizon', { inMs: int32('0+') })

/** Missed heartbeats after which a new incarnation may replace the old one. A new active controller fences no silent broker sooner. */
export const silentHeartbeatsMin = 3
