import { OdradekError } from '../base/odradek-error.ts'
import type { ClusterErrorCode, ClusterError as PublicClusterError } from './types.ts'

export class ClusterError extends OdradekError<ClusterErrorCode> implements PublicClusterError {
  override readonly name = 'ClusterError'
}
