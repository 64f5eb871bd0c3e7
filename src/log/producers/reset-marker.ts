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

/**
 * The reset keeps an idempotent producer's entry under this negative id, so that a leader can recognize the retry of a copied batch. No
 * batch has such an id, so the entry has no other effect, also in releases that only find it in a snapshot.
 */
export function copiedIdOf(producerId: number): number {
  return -2 - producerId
}
