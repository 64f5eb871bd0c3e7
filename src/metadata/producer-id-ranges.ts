/** Linked clusters allocate producer ids from different ranges, because a running producer can bring its id from the other cluster. */
export const producerIdRangeSize = 2 ** 40

export function producerIdRangeStart(id: number): number {
  return id - (id % producerIdRangeSize)
}
