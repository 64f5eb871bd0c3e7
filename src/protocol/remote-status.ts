import { PrivateField } from './private-field.ts'
import { bool, int32, int64, type Message, string } from './schema.ts'

/** In the DescribeLogDirs entry of each replica of a tiered topic. Only the leader's remote sizes are current. */
export const remoteStatusField = new PrivateField('RemoteStatus', {
  isLeader: bool('0+'),
  /** The remote sizes are unknown until the replica has listed its folder. */
  isListed: bool('0+'),
  remoteBytes: int64('0+'),
  remoteSegments: int32('0+'),
  logStartOffset: int64('0+'),
  localLogStartOffset: int64('0+'),
  uploadLagBytes: int64('0+'),
  uploadLagSegments: int32('0+'),
  /** How long the oldest pending upload has been due. */
  uploadLagMs: int64('0+'),
  /** Empty if there is none. */
  problem: string('0+'),
  /** The problem puts records at risk, so `health` fails. Its text says what to do. */
  isUnsafe: bool('0+', { tag: 0 }),
  /** The bucket does not show yet from which offset the last unclean election has reused offsets. */
  hasUnstoredElection: bool('0+', { tag: 1 }),
})
export type RemoteStatus = Message<typeof remoteStatusField.schema>
