// Gathers the facts of an update for `admin/old-releases.ts`, and words its findings.
import {
  classifyRoll,
  type NodeEvidence,
  type Remedies,
  type ReportedRelease,
  rollRefusal,
  unknownNodes,
} from '../../../admin/old-releases.ts'
import type { NodeId } from '../../../base/units.ts'
import { version } from '../../../base/version.ts'

export interface PodRelease {
  readonly id: NodeId
  readonly name: string
  readonly image: string
  readonly isRunning: boolean
  readonly isOutdated: boolean
}

const remedies: Remedies = {
  tool: 'chart',
  stop: 'set the value stopped=true, and then stopped=false',
  replace: (name) => `run "kubectl delete pod ${name}"`,
}

/** The guard never stops pods together, because Kubernetes starts each new pod without waiting for the other old ones. */
export function checkOldPods(pods: readonly PodRelease[], reports: ReadonlyMap<NodeId, ReportedRelease>) {
  const nodes = pods.map(({ id, name, image, isRunning, isOutdated }): NodeEvidence => ({
    name,
    reported: reports.get(id) ?? null,
    isDown: !isRunning,
    // The guard runs the image of the updated pods.
    installed: isOutdated ? (/^[^@]*:v?(\d+\.\d+[^/:@]*)(?:@|$)/.exec(image)?.[1] ?? null) : version,
    isStarted: isOutdated,
  }))
  return { refusal: rollRefusal(classifyRoll({ nodes, acceptsStop: false }), remedies), unknown: unknownNodes(nodes) }
}
