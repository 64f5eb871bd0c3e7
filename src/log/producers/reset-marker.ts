import type { ProducerAppend } from './producer-append.ts'

/** Reserved for reset markers. It is far above the ids that a controller allocates. */
export const resetProducerId = 2 ** 53 - 1000

/**
 * A reset marker is an abort marker that clears the partition's producer state (decision 0086). Its coordinator epoch is the promotion
 * epoch, and its own producer entry never expires.
 */
export function isResetMarker({ producerId, control }: ProducerAppend): boolean {
  return producerId === resetProducerId && control?.type === 'ABORT'
}
