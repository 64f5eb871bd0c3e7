// @tier integration
// @seconds 8
// The console's page of one queue.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { connect, RejectJob } from '../../../dist/client/node/index.js'
import { startCluster } from '../../../dist/testing/index.js'
import { assertNoSidewaysScroll, startBrowser, withoutChromium } from '../../rig/browser.mjs'

test('shows workers, rates and errors, and retries, discards, pauses, purges and resumes', { skip: withoutChromium }, async (t) => {
  const [browser, cluster] = await Promise.all([startBrowser(), startCluster({ console: true, queues: { jobs: {} } })])
  const client = await connect({ bootstrapServers: cluster.bootstrapServers, clientId: 'mailer' })
  try {
    const seen = new Set()
    client.work('jobs', { onError: () => {} }, ({ value }) => {
      if (seen.has(String(value))) return
      seen.add(String(value))
      throw new RejectJob(`<b>No mailbox</b> ${String(value)}`)
    })
    await cluster.produce(
      'jobs',
      ['ann', ...Array.from({ length: 26 }, (_, index) => `spam${index}`)].map((value) => ({ value })),
    )
    await cluster.waitForRecords('dlq.jobs', 27)
    const page = await browser.open(t, new URL('/queues', cluster.consoleUrl).href)
    /** @param {string} name */
    const click = (name) => page.getByRole('button', { name, exact: true }).click()
    await page.getByRole('link', { name: 'jobs', exact: true }).click()
    await page.getByRole('row', { name: /^mailer / }).waitFor()
    await click('Next')
    await page.getByRole('button', { name: 'Details' }).nth(2).waitFor({ state: 'detached' })
    assert.equal(await page.getByRole('button', { name: 'Details' }).count(), 2)
    await assertNoSidewaysScroll(page)

    await page.getByRole('searchbox').fill('spam')
    await click('Discard matching')
    await page.getByText(/^odradek queue discard jobs --match spam/).waitFor()
    await page.getByLabel('Type jobs to confirm').fill('jobs')
    await click('Discard the jobs')
    await page.getByText('Discarded 26 dead jobs of queue jobs.').waitFor()
    await page.getByRole('searchbox').fill('')
    await click('Details')
    await page.getByRole('dialog').getByText('<b>No mailbox</b> ann', { exact: true }).waitFor()
    await page.getByRole('dialog').getByRole('button', { name: 'Retry' }).click()
    await click('Retry the job')
    await page.getByText('No dead jobs').waitFor()
    assert.equal(String((await cluster.waitForRecords('jobs', 28)).at(-1)?.value), 'ann')
    await page
      .getByText(/^[\d.]+\/s$/)
      .first()
      .waitFor()

    await click('Pause')
    await click('Pause the queue')
    await page.getByText('The queue is paused.').waitFor()
    await cluster.produce('jobs', [{ value: 'unwanted' }])
    await click('Purge')
    await page.getByLabel('Type jobs to confirm').fill('jobs')
    await click('Purge the queue')
    await page.getByText(/^Purged up to \d jobs? of queue jobs/).waitFor()
    await click('Resume')
    await click('Resume the queue')
    await page.getByText('The queue is paused.').waitFor({ state: 'detached' })
    assert.deepEqual([await cluster.records('jobs'), seen.has('unwanted')], [[], false])
    await page.close()
  } finally {
    t.after(async () => {
      try {
        await client.close()
      } finally {
        await Promise.all([browser.stop(), cluster.stop()])
      }
    })
  }
})

test('lists the jobs that wait for a time in the order of that time', { skip: withoutChromium }, async (t) => {
  const [browser, cluster] = await Promise.all([startBrowser(), startCluster({ console: true, queues: { jobs: {} } })])
  const page = await browser.open(t, new URL('/queues/jobs?state=delayed', cluster.consoleUrl).href)
  t.after(() => Promise.all([browser.stop(), cluster.stop()]))
  const client = await connect({ bootstrapServers: cluster.bootstrapServers })
  const records = [62, 60, 61].map((minutes) => ({ value: `in-${minutes}`, delay: `${minutes}m` }))
  await client.send('jobs', records)
  await client.close()
  await page.getByText('in-61').waitFor()
  assert.deepEqual(await page.getByText(/^in-\d+$/).allTextContents(), ['in-60', 'in-61', 'in-62'])
})
