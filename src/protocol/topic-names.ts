export const topicNameLengthMax = 249

/** org.apache.kafka.common.internals.Topic.validate */
export function isValidTopicName(name: string): boolean {
  return name !== '.' && name !== '..' && name.length <= topicNameLengthMax && /^[a-zA-Z0-9._-]+$/.test(name)
}
