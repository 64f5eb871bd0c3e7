// The manual's table of defaults names each key whose default differs from Kafka's.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { brokerConfigs } from '../../dist/config/broker-configs.js'
import { groupConfigs } from '../../dist/config/topic-configs.js'

const page = readFileSync(new URL('../../docs/reference/compatibility.md', import.meta.url), 'utf8')
const table = page.slice(page.indexOf('### Defaults'), page.indexOf('### Settings that prevent start-up'))

test("the table of defaults has the line that restores each of Kafka's", () => {
  const ofGroups = [...groupConfigs.values()].filter((it) => !brokerConfigs.has(`group.${it.name}`))
  const differing = [...brokerConfigs.values(), ...ofGroups].filter((it) => it.because !== undefined && it.name !== 'metric.reporters')
  assert.ok(differing.length > 15)
  const lines = differing.map((it) => `${it.name}=${it.kafkaDefault}`)
  assert.deepEqual(
    lines.filter((it) => !table.includes(`\`${it}\``)),
    [],
  )
})
