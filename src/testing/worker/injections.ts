import { counted } from '../../admin/counted.ts'
import { assert } from '../../base/assert.ts'
import { apis } from '../../protocol/apis.ts'
import { ClusterError } from '../cluster-error.ts'
import { FailureInjector, type InjectorDeps } from '../injection/failure-injector.ts'
import type { Rule } from '../injection/rule.ts'
import { isInternalClient, toRuleSpec } from '../injection/rule-spec.ts'
import type { InjectionRequest } from '../messages.ts'
import { type Deadline, Pending } from './deadline.ts'

const methods = { fail: 'failNext', delay: 'delayNext', drop: 'dropNextResponse' }

/** The rules behind the facade's `Injection` handles. */
export class Injections {
  readonly injector: FailureInjector
  /** By id. A handle stays usable after its rule has ended. */
  private readonly rules: Rule[] = []

  constructor(topics: InjectorDeps['topics']) {
    this.injector = new FailureInjector({ topics, isInternal: isInternalClient })
  }

  add(request: InjectionRequest): number {
    return this.rules.push(this.injector.arm(toRuleSpec(request))) - 1
  }

  rule(id: number): Rule {
    const rule = this.rules[id]
    assert(rule !== undefined, 'the facade uses only the ids that it received')
    return rule
  }

  async waitUntilFired(id: number, times: number | undefined, deadline: (goal: string) => Deadline): Promise<void> {
    const rule = this.rule(id)
    const { spec } = rule
    const call = `${methods[spec.action.kind]}('${apis[spec.api].name}')`
    const wanted = times ?? (spec.times === Infinity ? 1 : spec.times)
    if (wanted > spec.times)
      throw new ClusterError('INVALID_ARGUMENT', `times is ${wanted}, but this ${call} fires at most ${counted(spec.times, 'time')}.`)
    await deadline(`${call} to fire ${counted(wanted, 'time')}`).until(() => {
      if (rule.fired >= wanted) return undefined
      if (!rule.isCancelled) return new Pending(progressOf(rule))
      throw new ClusterError('INVALID_STATE', `${call} was cancelled after it fired ${rule.fired} of ${counted(wanted, 'time')}.`)
    })
  }
}

function progressOf({ spec, fired, taken, misses }: Rule): string {
  const api = apis[spec.api].name
  if (taken === 0 && misses.size === 0) return `no ${api} request from a client`
  const others = [...misses].map(([description, count]) => `${count} ${description}`).join(', ')
  return [
    `it fired ${counted(fired, 'time')}`,
    ...(taken > fired ? [`requests that wait for their result: ${taken - fired}`] : []),
    ...(others === '' ? [] : [`other ${api} requests: ${others}`]),
  ].join('; ')
}
