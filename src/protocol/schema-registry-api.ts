import { clientApi } from './api-row.ts'
import { callSchemaRegistryRequest, callSchemaRegistryResponse } from './messages/schema-registry.ts'

/** Apart from `clientApis`: the registry's code is loaded on first use, and a bundler wraps every module that such code imports. */
export const callSchemaRegistryApi = clientApi(callSchemaRegistryRequest, callSchemaRegistryResponse, 'broker')

/**
 * The `status` that a broker without a registry sends with RESOURCE_NOT_FOUND. Brokers do not know each other's settings, so the evidence
 * of a registry is that the cluster has given out a schema id.
 */
export const noRegistryStatus = {
  neverUsed: 0,
  /** All brokers are live, so one of them has the registry, unless it was switched off. */
  used: 421,
  /** A fenced broker may have the registry. */
  usedAndBrokerDown: 503,
} as const
