import type { GroupsState } from '../state.ts'
import { topicsHash } from '../subscriptions/topic-hash.ts'
import type { Configuration, StoredTopology, StreamsGroup } from './streams-group.ts'
import { configureTopology } from './topology/configure.ts'
import { requiredTopics } from './topology/topology.ts'

/** The configuration for the current topics. It is cached in the group until one of the required topics changes. */
export function configurationOf({ deps: { topics } }: GroupsState, { transient }: StreamsGroup, topology: StoredTopology): Configuration {
  if (transient.configuration?.topology === topology) return transient.configuration
  const required = requiredTopics(topology)
  transient.configuration = {
    ...configureTopology(topology, (name) => topics.byName(name)?.partitionCount),
    topology,
    requiredTopics: required,
    metadataHash: topicsHash([...required].flatMap((name) => topics.byName(name) ?? [])),
  }
  return transient.configuration
}

/** The next heartbeat of an affected group does the work, since no member can be notified earlier. */
export function onStreamsTopicsChanged(state: GroupsState, names: ReadonlySet<string>): void {
  const changed = [...names]
  for (const group of state.groups.values()) {
    if (group.type !== 'streams') continue
    const { configuration } = group.transient
    if (configuration !== null && changed.some((name) => configuration.requiredTopics.has(name))) group.transient.configuration = null
  }
}
