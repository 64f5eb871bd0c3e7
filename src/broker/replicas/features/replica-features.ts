// Mirroring and tiered storage on one replica. `HostedPartition` knows only `ReplicaExtension`. Other code reaches the features through the
// functions below, so each use is an import that scripts/tidy.mjs can check.
import type { Refused } from '../../../log/outcomes.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { mirrorOf, type TopicMirror } from '../../../metadata/mirrors.ts'
import type { PartitionAssignment } from '../../replication/partition-replica.ts'
import type { HostedPartition, PartitionDeps, ReplicaExtension } from '../hosted-partition.ts'
import { MirrorReplica } from './mirror-replica.ts'
import { followsSource } from './mirror-rules.ts'
import { TieredReplica } from './tiered-replica.ts'

/** `HostedPartition`, or a narrower view of it. */
interface Extended {
  readonly extension: Partial<ReplicaExtension>
}

export class ReplicaFeatures implements ReplicaExtension {
  /** Null for an ordinary topic. */
  mirrorReplica: MirrorReplica | null = null
  readonly tiers: TieredReplica
  private readonly hosted: HostedPartition
  private readonly deps: PartitionDeps
  private readonly view: { readonly image: ClusterImage }

  constructor(hosted: HostedPartition, deps: PartitionDeps, view: { readonly image: ClusterImage }) {
    this.hosted = hosted
    this.deps = deps
    this.view = view
    this.tiers = new TieredReplica(hosted, deps)
  }

  get hasOwnEpochs(): boolean {
    return !followsSource(this.mirrorReplica?.mirror ?? null)
  }

  writeRefusal(): Refused | null {
    return this.mirrorReplica?.writeRefusal() ?? null
  }

  assign(assignment: PartitionAssignment): void {
    const mirror = mirrorOf(this.view.image, this.hosted.topic)
    if (mirror === null) {
      this.mirrorReplica?.close()
      this.mirrorReplica = null
      this.hosted.step({ type: 'assigned', assignment })
    } else {
      this.mirrorReplica ??= new MirrorReplica(this.hosted, mirror, this.deps)
      this.mirrorReplica.assign(assignment, mirror)
    }
    this.tiers.maybeDropRemoteRecords()
  }

  onConfigured(): void {
    this.tiers.maybeDropRemoteRecords()
  }

  close(): void {
    this.mirrorReplica?.close()
  }
}

/** `ReplicaManager` gives every replica this extension. */
function featuresOf({ extension }: Extended): ReplicaFeatures {
  return extension as ReplicaFeatures
}

/** Null for an ordinary topic. */
export function mirrorReplicaOf(hosted: Extended): MirrorReplica | null {
  return featuresOf(hosted).mirrorReplica
}

/** The mirror state that the replica has applied. Null for an ordinary topic. */
export function mirrorStateOf(hosted: Extended): TopicMirror | null {
  return mirrorReplicaOf(hosted)?.mirror ?? null
}

export function tiersOf(hosted: Extended): TieredReplica {
  return featuresOf(hosted).tiers
}
