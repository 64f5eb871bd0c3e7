import { boolean } from '../config-key.ts'

export const topicProtectionKey = boolean('odradek.internal.topic.protection.enable', true, 'medium', {
  mode: 'cluster-wide',
  does: 'Whether the controller refuses to delete an [internal topic](limits.md#internal-topics), to add partitions to it, or to change its cleanup policy.',
})
