/** Linked clusters allocate producer ids from different ranges, because a running producer can bring its id from the other cluster. */
export const producerIdRangeSize = 2 ** 40

/** Kafka and release 0.8.0 count producer ids from 0, and stay below this one. Odradek allocates none of those ids. */
export const producerIdMin = 2 ** 36

export function producerIdRangeStart(id: number): number {
  return id - (id % producerIdRangeSize)
}
