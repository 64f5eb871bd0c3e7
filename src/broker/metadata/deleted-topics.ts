/** Maximum number of deleted topic names that are tracked individually. */
export const deletedTopicNamesMax = 10_000

/**
 * Knows whether a producer may have written to an earlier topic of the same name. Such a producer continues its sequence numbers in the
 * re-created topic. Producer ids only grow, so an id allocated after the deletion cannot belong to one.
 */
export class DeletedTopics {
  /** By topic name, oldest first: the first unallocated producer id at the time of the last deletion. */
  private readonly nextProducerIds = new Map<string, number>()
  /** Producers with a lower id may have written to a deleted topic of any name. */
  private unknownBelowProducerId = 0

  onDeleted(name: string, nextProducerId: number): void {
    this.nextProducerIds.delete(name)
    this.nextProducerIds.set(name, nextProducerId)
    for (const [oldest, producerId] of this.nextProducerIds) {
      if (this.nextProducerIds.size <= deletedTopicNamesMax) break
      this.nextProducerIds.delete(oldest)
      this.unknownBelowProducerId = producerId
    }
  }

  /** A metadata snapshot does not say which topics were deleted before it. */
  onSnapshot(nextProducerId: number): void {
    this.nextProducerIds.clear()
    this.unknownBelowProducerId = nextProducerId
  }

  mayHaveWrittenTo(name: string, producerId: number): boolean {
    return producerId < (this.nextProducerIds.get(name) ?? this.unknownBelowProducerId)
  }
}
