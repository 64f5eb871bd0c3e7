import type { NodeId } from '../../base/units.ts'
import type { Role } from '../../config/primitives.ts'

export interface NodeLayout {
  readonly id: NodeId
  readonly roles: readonly Role[]
  /** The node's subdirectory of `dataDir`. */
  readonly directoryName: string
}

/** Far from the broker ids, as in Kafka's own test clusters. */
const separateControllerId: NodeId = 3000
const combinedControllersMax = 3

export function layoutOf(brokers: number, combined: boolean): readonly NodeLayout[] {
  const nodes = Array.from({ length: brokers }, (_unused, at): NodeLayout => {
    const id = at + 1
    return combined && id <= combinedControllersMax
      ? { id, roles: ['broker', 'controller'], directoryName: `node-${id}` }
      : { id, roles: ['broker'], directoryName: `broker-${id}` }
  })
  return combined ? nodes : [{ id: separateControllerId, roles: ['controller'], directoryName: 'controller' }, ...nodes]
}

export function isNodeDirectoryName(name: string): boolean {
  return /^(?:controller|(?:broker|node)-\d+)$/.test(name)
}
