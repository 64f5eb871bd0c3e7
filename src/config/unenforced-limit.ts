/** Kafka 4.4's limit on the decompressed size of one record. It is a broker key and a topic key. */
const recordLimitKey = 'max.decompressed.message.bytes'
/** The size of the largest Java array, so it limits nothing. */
const recordLimitDefault = 2_147_483_639

/** Follows the key's name in a message. */
export const unenforcedLimitProblem = 'is not supported, so records above this limit would be accepted'

/** Whether the setting makes Kafka reject records that Odradek would store. */
export function isUnenforcedLimit(name: string, value: string | null): boolean {
  return name === recordLimitKey && Number(value) !== recordLimitDefault
}
