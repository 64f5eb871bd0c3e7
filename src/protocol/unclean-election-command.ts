/** The narrowest single command that gives the partitions a leader and accepts the loss of records. A name has the form `topic-0`. */
export function uncleanElectionCommand(partitions: readonly string[]): string {
  const command = 'odradek cluster leader elect --unclean'
  const [first] = partitions
  if (first === undefined) return command
  const topic = topicOf(first)
  if (partitions.some((it) => topicOf(it) !== topic)) return command
  return partitions.length > 1 ? `${command} --topic ${topic}` : `${command} --topic ${topic} --partition ${first.slice(topic.length + 1)}`
}

function topicOf(partition: string): string {
  return partition.slice(0, partition.lastIndexOf('-'))
}
