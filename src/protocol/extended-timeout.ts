import { PrivateField } from './private-field.ts'
import { int32 } from './schema.ts'

/** In a BrokerHeartbeat response, while slowness keeps the active controller's fetch timeout above the configured one. */
export const extendedTimeoutField = new PrivateField('ExtendedTimeout', 22_001, { timeoutMs: int32('0+') })
