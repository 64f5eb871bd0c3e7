import type { Millis } from '../../base/units.ts'
import type { ActionPlan, DevRequest, DevResponse, DevStatus, NodeAction } from '../../admin/http/dev-supervisor.ts'
import { planLoadAction, planNodeAction } from './action-plans.ts'
import type { LoadControl } from './load-control.ts'
import { hasSignals, type NodeProcess } from './node-process.ts'

/** A node that asks for its own kill or pause gets this time to send its HTTP response. */
const ownActionDelayMs: Millis = 250

export interface ConsoleRequestsDeps {
  readonly nodes: readonly NodeProcess[]
  readonly isKraft: boolean
  readonly load: LoadControl
  /** Does what the action's key does. */
  act(action: NodeAction, node: NodeProcess): void
}

/** Executes the requests of the nodes' consoles. Check and action are one step, so two pages cannot take down the last two nodes. */
export class ConsoleRequests {
  private readonly deps: ConsoleRequestsDeps
  /** Nodes with a delayed action. They count as stopping. */
  private readonly leaving = new Set<NodeProcess>()

  constructor(deps: ConsoleRequestsDeps) {
    this.deps = deps
  }

  respond(sender: NodeProcess, request: DevRequest): DevResponse {
    const plan = this.execute(sender, request)
    return { plan, status: this.status() }
  }

  private status(): DevStatus {
    const nodes = this.deps.nodes.map((it) => ({ id: it.place.id, state: this.leaving.has(it) ? 'stopping' : it.state, url: it.url }))
    return { nodes, load: this.deps.load.status }
  }

  private execute(sender: NodeProcess, request: DevRequest): ActionPlan | null {
    const { deps } = this
    if (request.type === 'status') return null
    if (request.type === 'load') {
      const plan = planLoadAction(deps.load.status, request.action)
      if (!request.dryRun && plan.refusal === null) deps.load[request.action]()
      return plan
    }
    const { nodes } = this.status()
    const [node, described] = [deps.nodes[request.id - 1], nodes[request.id - 1]]
    if (node === undefined || described === undefined) return null
    const plan = planNodeAction({ nodes, isKraft: deps.isKraft, canPause: hasSignals() }, described, request.action)
    if (request.dryRun || plan.refusal !== null) return plan
    if (node === sender) this.actLater(request.action, node)
    else deps.act(request.action, node)
    return plan
  }

  private actLater(action: NodeAction, node: NodeProcess): void {
    this.leaving.add(node)
    setTimeout(() => {
      this.leaving.delete(node)
      this.deps.act(action, node)
    }, ownActionDelayMs)
  }
}
