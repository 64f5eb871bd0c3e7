import type { History } from './history.ts'
import * as clients from './model-clients.ts'
import { ModelCluster, type ClientRoutine } from './model-cluster.ts'
import type { CheckerOptions } from './checker-options.ts'
import type { HistoryRecorder } from './recorder.ts'

/** The checker options for generated histories. */
export const modelOptions: CheckerOptions = { copies: [{ name: 'in to out', inputs: ['in'], outputs: ['out'] }] }

/** After the faults end, all deferred effects must complete within this many steps. */
const finalStepsMax = 1_000_000

/**
 * Generates a valid history with every kind of client. The model cluster is correct, but it is slow, loses responses and applies requests
 * late, and clients crash. The history depends only on the seed. It has at least `operations` operations, plus those needed to finish.
 */
export function recordValidHistory(seed: number, operations: number, recorder: HistoryRecorder): History {
  const world = new ModelCluster(seed, recorder)
  const routines = drawClients(world, recorder)
  const copier = clients.copier(world, 'copier')
  routines.push(copier)
  while (recorder.history.size < operations) {
    step(world, routines)
    if (routines.length > 3 && world.prng.chance(0.003)) routines.splice(world.prng.below(routines.length - 1), 1)
  }
  world.faultsEnded = true
  finish(
    world,
    routines.filter((routine) => routine !== copier),
  )
  finish(world, [copier])
  world.expireTransactions()
  finish(world, [])
  if (world.prng.chance(0.9)) finish(world, drawDrains(world))
  return recorder.history
}

function drawClients(world: ModelCluster, recorder: HistoryRecorder): ClientRoutine[] {
  const { prng } = world
  const routines: ClientRoutine[] = []
  for (let at = prng.between(1, 3); at > 0; at -= 1) {
    const isIdempotent = !prng.chance(0.2)
    if (!isIdempotent) recorder.client(`producer ${at}`, { isIdempotent, inFlightMax: 1 })
    routines.push(clients.producer(world, `producer ${at}`, isIdempotent))
  }
  for (let at = prng.below(3); at > 0; at -= 1) routines.push(clients.transactional(world, `transactional ${at}`))
  for (let at = prng.between(1, 3); at > 0; at -= 1) routines.push(drawAssigned(world, recorder, `assigned ${at}`))
  if (prng.chance(0.5)) routines.push(...drawGroup(world, recorder))
  if (prng.chance(0.3)) routines.push(clients.auditor(world, 'auditor'))
  return routines
}

function drawAssigned(world: ModelCluster, recorder: HistoryRecorder, name: string): ClientRoutine {
  const readsCommitted = !world.prng.chance(0.3)
  const startsAtEnd = world.prng.chance(0.2)
  recorder.client(name, {
    isolation: readsCommitted ? 'read_committed' : 'read_uncommitted',
    startsAt: startsAtEnd ? 'latest' : 'earliest',
  })
  return clients.assigned(world, name, readsCommitted, startsAtEnd)
}

function drawGroup(world: ModelCluster, recorder: HistoryRecorder): ClientRoutine[] {
  const group = new clients.ModelGroup()
  const reportsRebalances = world.prng.chance(0.5)
  return Array.from({ length: world.prng.between(1, 3) }, (_, at) => {
    recorder.client(`member ${at}`, { group: 'g', reportsRebalances })
    return clients.member(world, group, `member ${at}`, reportsRebalances)
  })
}

function drawDrains(world: ModelCluster): ClientRoutine[] {
  const keys = [...world.logs.keys()]
  const split = world.prng.below(keys.length)
  const parts = [keys.slice(0, split), keys.slice(split)].filter((part) => part.length > 0)
  return parts.map((part, at) => clients.drain(world, `drain ${at}`, part))
}

function step(world: ModelCluster, routines: ClientRoutine[]): void {
  if (world.prng.chance(0.15)) world.runDeferred()
  const at = world.prng.below(routines.length)
  if (routines[at]?.next().done === true) routines.splice(at, 1)
}

function finish(world: ModelCluster, routines: ClientRoutine[]): void {
  for (let steps = 0; routines.length > 0 || !world.isIdle; steps += 1) {
    if (steps > finalStepsMax) throw new RangeError('the model does not terminate')
    if (routines.length === 0) world.runDeferred()
    else step(world, routines)
  }
}
