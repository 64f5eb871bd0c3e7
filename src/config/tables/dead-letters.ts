import { boolean, string } from '../config-key.ts'
import type { ConfigKey } from '../config-key.ts'

/** Dead-letter topics of share groups (KIP-1191). */
export const deadLetterBrokerRows: readonly ConfigKey[] = [
  boolean('errors.deadletterqueue.auto.create.topics.enable', false, 'medium', {
    mode: 'cluster-wide',
    does: "Creates a share group's dead-letter topic if it is missing when the first record is written.",
  }),
  string('errors.deadletterqueue.topic.name.prefix', 'dlq.', 'medium', {
    mode: 'cluster-wide',
    does: 'Required prefix of the names of dead-letter topics. An empty value allows every name.',
  }),
]

export const deadLetterGroupRows: readonly ConfigKey[] = [
  boolean('errors.deadletterqueue.copy.record.enable', false, 'medium', {
    ours: true,
    because: 'The group never delivers the record again, so its key and value would be lost when the source topic deletes it.',
    does: 'Copies the key and value of a record to the dead-letter topic. Otherwise a dead letter has only headers.',
  }),
  string('errors.deadletterqueue.topic.name', '', 'medium', {
    does: 'Topic for the records of a share group that are rejected or reach the delivery limit. Empty means none.',
  }),
  boolean('odradek.share.dead.letter.headers.enable', false, 'medium', {
    internal: true,
    does: "Copies a record's own headers to its dead letter too. It needs `errors.deadletterqueue.copy.record.enable`.",
  }),
]

export const deadLetterTopicRows: readonly ConfigKey[] = [
  boolean('errors.deadletterqueue.group.enable', false, 'medium', { does: 'Allows share groups to use the topic as a dead-letter topic.' }),
]
