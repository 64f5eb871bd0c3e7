// A producer from `odradek/kafkajs` identifies itself by the last two digits of its Produce timeout. kafkajs sends no software name, and a
// changed client id would escape the application's quotas.

const stepMs = 100
const markMs = 73

/** Rounds a timeout up to the next marked value that fits an INT32. */
export function toSafeProducerTimeout(timeoutMs: number): number {
  return Math.ceil((Math.min(timeoutMs, 2 ** 31 - stepMs) - markMs) / stepMs) * stepMs + markMs
}

export const isSafeProducerTimeout = (timeoutMs: number): boolean => timeoutMs % stepMs === markMs
