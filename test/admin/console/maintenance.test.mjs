// @tier integration
// @seconds 30
// The Maintenance view. The tests are the steps of one scenario, and share a cluster.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { assertNoSidewaysScroll, startBrowser, withoutChromium } from '../../rig/browser.mjs'
import { until } from '../../rig/cluster.mjs'
import { startSkewedCluster } from '../../rig/skewed-cluster.mjs'

const options = { skip: withoutChromium }
let cluster, cli, browser

before(async () => {
  if (!withoutChromium) [{ cluster, cli }, browser] = await Promise.all([startSkewedCluster(), startBrowser()])
})
after(() => Promise.all([browser?.stop(), cluster?.stop()]))

const open = (t, query = '', settings = {}) => browser.open(t, `${cluster.node(1).httpUrl}/maintenance${query}`, settings)
const press = (scope, name) => scope.getByRole('button', { name, exact: true }).click()
const brokerRow = (page, id) => page.getByRole('table', { name: 'Brokers' }).getByRole('row').nth(id)

async function confirm(page, command, label) {
  const dialog = page.getByRole('dialog')
  await dialog.getByText(command).waitFor()
  await press(dialog, label)
  await dialog.waitFor({ state: 'detached' })
}

test('a maintenance is started and ended', options, async (t) => {
  const page = await open(t)
  const badge = brokerRow(page, 3).getByText('In maintenance')
  await press(brokerRow(page, 3), 'Start maintenance')
  await confirm(page, 'odradek node drain 3 --hold', 'Drain')
  await badge.waitFor()
  await press(brokerRow(page, 3), 'End maintenance')
  await confirm(page, 'odradek node undrain 3', 'Restore')
  await badge.waitFor({ state: 'detached' })
})

test('a drain shows its command, and moves the leaders', options, async (t) => {
  const page = await open(t)
  await press(brokerRow(page, 1), 'Drain leaders')
  await page.getByText('The leadership of 6 partitions moves').waitFor()
  await confirm(page, 'odradek node drain 1', 'Drain')
  await brokerRow(page, 1).getByRole('button', { name: 'Restore leaders' }).waitFor()
  await until('broker 2 leads', async () => (await cluster.partitions('orders')).every((it) => it.leader === 2))
})

test('a plan is applied, watched and cancelled', options, async (t) => {
  const page = await open(t, '', { width: 400 })
  await press(page, 'Plan')
  await page.getByRole('table', { name: 'Load before and after' }).getByText('0 → 4', { exact: true }).waitFor()
  await assertNoSidewaysScroll(page)
  await page.getByLabel('Throttle per broker').selectOption({ label: '0.1 MB/s' })
  await press(page, 'Apply plan')
  await confirm(page, 'odradek rebalance apply plan.json --throttle 100000', 'Start the moves')
  await page.getByRole('table', { name: 'Ongoing moves' }).getByRole('progressbar').first().waitFor()
  await assertNoSidewaysScroll(page)
  // The banner could appear between the end of the moves and the removal of their throttle.
  const banner = page.getByText('left its throttle behind')
  let hasSeenBanner = false
  banner.waitFor().then(
    () => (hasSeenBanner = true),
    () => {},
  )
  await press(page, 'Cancel the moves')
  await confirm(page, 'odradek rebalance cancel', 'Revert the moves')
  await page.getByText('The last rebalance was cancelled').waitFor()
  await page.getByRole('button', { name: 'Plan', exact: true }).waitFor()
  assert.deepEqual([hasSeenBanner, await banner.count()], [false, 0])
})

test(
  'the replicas of a broker are drained, also those of a new topic, and the node finishes after the page has closed',
  options,
  async (t) => {
    const page = await open(t)
    await press(brokerRow(page, 2), 'Drain replicas')
    await press(page, 'Apply plan')
    await page.getByText('until it is empty').waitFor()
    const configs = [{ name: 'min.insync.replicas', value: '1' }]
    const assignments = [{ partitionIndex: 0, brokerIds: [2, 1] }]
    await cluster.ask('createTopics', 7, {
      topics: [{ name: 'late', numPartitions: -1, replicationFactor: -1, assignments, configs }],
      timeoutMs: 10_000,
    })
    await confirm(page, 'odradek node drain 2 --replicas --throttle 10MB', 'Start the moves')
    await page.close()
    const isMoved = (it) => !it.replicas.includes(2) && it.leader === it.replicas[0]
    await until('broker 2 is empty', async () => (await cluster.partitions('orders')).every(isMoved))
    await until('the new topic has moved', async () => (await cluster.partitions('late')).every(isMoved))
    await until('the throttle is gone', async () => !(await cli.ok('topic describe orders')).includes('throttled'))
  },
)

test('a broker stops being safe to stop when another is down', options, async (t) => {
  const page = await open(t)
  await brokerRow(page, 1).getByText('Safe to stop', { exact: true }).waitFor()
  cluster.signal(cluster.node(3), 'SIGKILL')
  await brokerRow(page, 1).getByText('Not safe to stop').waitFor()
  await brokerRow(page, 1).getByText('which is no majority').waitFor()
})
