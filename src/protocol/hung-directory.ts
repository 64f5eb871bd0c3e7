import { PrivateField } from './private-field.ts'
import { int32, int64, type Message, string } from './schema.ts'

/** In a DescribeCluster request from a broker's watchdog: one disk call has blocked that broker's event loop (decision 0073). */
export const hungDirectoryField = new PrivateField('HungDirectory', {
  clusterId: string('0+'),
  nodeId: int32('0+'),
  path: string('0+'),
  blockedMs: int64('0+'),
})
export type HungDirectory = Message<typeof hungDirectoryField.schema>

export function describeHungDirectory({ nodeId, path, blockedMs }: HungDirectory): string {
  return (
    `Log directory ${path} of broker ${nodeId} hangs: a disk call has not returned for ${Math.round(blockedMs / 1000)} s. ` +
    'The broker serves no partitions until it returns. Check the disk.'
  )
}
