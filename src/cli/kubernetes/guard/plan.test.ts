import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HealthState } from '../../../admin/health/cluster-state.ts'
import { readHealthState } from '../../../admin/health/read-state.ts'
import { createTopic } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { minReadyMs, neededPods, planStep, type PodState, recoveryMs } from './plan.ts'

const unreachable = 'No broker responds.'

function plan(
  phases: readonly PodState['phase'][],
  cluster: HealthState | string,
  updated: readonly number[] = [],
  unchangedMs = minReadyMs,
): string {
  const step = planStep(
    phases.map((phase, id) => ({
      id,
      name: `pod-${id}`,
      phase,
      isOutdated: !updated.includes(id),
      createdAt: 0,
      restarts: 0,
      unchangedMs,
    })),
    cluster,
  )
  return step.kind === 'done' ? 'done' : step.kind === 'wait' ? step.reason : `${step.kind} ${step.pods.map((it) => it.id).join()}`
}

test('a running pod is replaced only if the cluster can spare it, or never could', async () => {
  const world = new ClusterWorld(2, 1, {}, { quorum: 'kraft', controllers: 1 })
  await world.startAll()
  await createTopic(world, 'single', 1, {}, 2)
  await createTopic(world, 'orders', 2)
  const healthy = await world.run(readHealthState(world.admin()))
  const ready = ['ready', 'ready', 'ready'] as const
  assert.equal(plan(ready, healthy), 'evict 2')
  assert.equal(plan(ready, healthy, [2]), 'evict 1')
  assert.equal(plan(ready, healthy, [0, 1, 2]), 'done')
  assert.match(plan(ready, healthy, [2], minReadyMs - 1), /ready for 10 s/)
  assert.equal(plan(['ready', 'unready', 'ready'], healthy), 'delete 1')
  assert.match(plan(['ready', 'unready', 'absent'], healthy), /Waiting for pod-1, pod-2/)
  assert.equal(neededPods(healthy, 5), 3)

  // The probes have not noticed the failure yet.
  await world.stop(2)
  const degraded = await world.run(readHealthState(world.admin()))
  assert.match(plan(ready, degraded, [2]), /pod-1 is not safe to stop.*orders-0.*kubectl delete pod pod-1/)
  assert.match(plan(['ready', 'unready', 'ready'], degraded), /not safe to stop/)
})

test('without a view of the cluster, only a single node and pods that serve nothing are replaced', () => {
  assert.match(plan(['ready', 'ready', 'ready'], unreachable), /not safe to stop. No broker/)
  assert.match(plan(['starting', 'ready', 'ready'], unreachable), /not safe to stop/)
  assert.equal(plan(['stopped', 'starting', 'unready'], unreachable), 'delete 0,1')
  assert.equal(plan(['ready'], unreachable), 'evict 0')
  assert.equal(plan(['unready'], unreachable), 'delete 0')
  assert.equal(neededPods(unreachable, 3), null)
})

test('a revision that fails does not spread to a pod that only restarts', () => {
  assert.match(plan(['stopped', 'ready', 'stopped'], unreachable, [2]), /Waiting for pod-0, pod-2/)
  assert.equal(plan(['stopped', 'ready', 'stopped'], unreachable, [2], recoveryMs), 'delete 0')
  assert.match(plan(['stopped', 'ready', 'absent'], unreachable, [2]), /Waiting for pod-0, pod-2/)
  assert.match(plan(['starting', 'starting', 'absent'], unreachable, [2]), /Waiting for pod-0, pod-1, pod-2/)
  assert.equal(plan(['stopped', 'ready', 'absent'], unreachable, [2], recoveryMs), 'delete 0')
})

test('a restart of a broker inside an updated pod pauses the update', () => {
  const planAfterRestartOf = (restarted: number): string => {
    const brokers = [0, 1, 1000, 1001].map((id) => {
      const report = { brokersInMaintenance: [], certificates: [], restarts: Number(id === restarted) }
      return { id, address: `pod-${id % 1000}:9092`, rack: null, isFenced: false, failure: null, directories: [], report }
    })
    const hosts = new Map([0, 1].map((id) => [id + 1000, id]))
    const quorum = { kind: 'zookeeper', leader: 0 } as const
    return plan(['ready', 'ready'], { clusterId: 'c', brokers, hosts, partitions: [], minIsr: new Map(), quorum }, [1])
  }
  assert.equal(planAfterRestartOf(1000), 'evict 0')
  assert.match(planAfterRestartOf(1), /paused, because broker 1 in pod-1 has restarted/)
  assert.match(planAfterRestartOf(1001), /broker 1001 in pod-1 has restarted.*"kubectl logs pod-1"/)
})
