import assert from 'node:assert/strict'
import { test } from 'node:test'
import { catalogue } from './catalogue.ts'
import { counter, gauge, quantiles } from './family.ts'
import { labels, MetricWriter, nameLabels, type ScrapeOptions, seriesPerFamilyMax } from './writer.ts'

const bytes = counter('bytes_total', 'Bytes.', ['topic'])
const size = gauge('size', 'Size.')
const samplesOf = (writer: MetricWriter): string[] => writer.finish().match(/^[^#\n].*$/gm) ?? []

function withTopics(count: number, options?: ScrapeOptions): string[] {
  const writer = new MetricWriter(options)
  for (let topic = 0; topic < count; topic += 1) writer.add(bytes, 1, labels({ topic }))
  writer.addTotal(bytes, count)
  writer.add(size, 5)
  return samplesOf(writer)
}

test('samples are grouped by family, under one header', () => {
  const writer = new MetricWriter()
  writer.add(bytes, 1, labels({ topic: 'a' }))
  writer.add(size, Infinity)
  writer.add(bytes, 2.5, labels({ topic: 'b' }))
  assert.equal(
    writer.finish(),
    '# HELP bytes_total Bytes.\n# TYPE bytes_total counter\nbytes_total{topic="a"} 1\nbytes_total{topic="b"} 2.5\n' +
      '# HELP size Size.\n# TYPE size gauge\nsize +Inf\n',
  )
})

test('a label value cannot end its quotes or its line, or carry a terminal escape', () => {
  assert.equal(labels({ group: 'a"} 1\nb\\\u001b[2J\u009b' }), String.raw`group="a\"} 1\nb\\\\x1b[2J\\x9b"`)
})

test('a label value that spells an escaped control character stays distinct from that character', () => {
  const values = ['\u001b', '\\x1b', '\\x5cx1b', '\\\u001b', '\\\\x1b']
  assert.equal(new Set(values.map((group) => labels({ group }))).size, values.length)
})

test('a distribution has the quantile labels of the JMX exporter', () => {
  const writer = new MetricWriter()
  writer.addDistribution(quantiles('ms', 'Time.'), { count: 9, values: [1, 2, 3, 4, 5, 6] })
  assert.deepEqual(samplesOf(writer).slice(0, 3), ['ms_count 9', 'ms{quantile="0.50"} 1', 'ms{quantile="0.75"} 2'])
})

test('the guard removes a family above the limit, keeps its total and reports the omission', () => {
  const over = seriesPerFamilyMax + 1
  assert.equal(withTopics(seriesPerFamilyMax).length, seriesPerFamilyMax + 2)
  assert.deepEqual(withTopics(over), [`bytes_total ${over}`, 'size 5', `odradek_metrics_omitted_series{family="bytes_total"} ${over}`])
})

test('a detailed scrape has every series of the selected families', () => {
  const over = seriesPerFamilyMax + 1
  assert.equal(withTopics(over, { detailed: true }).length, over + 2)
  assert.deepEqual(withTopics(over, { detailed: true, families: ['size'] }), ['size 5'])
})

test('the catalogue has valid and unique names, and help texts that need no escaping', () => {
  const families = catalogue.flatMap((group) => group.families)
  assert.equal(new Set(families.map(({ name }) => name)).size, families.length)
  for (const { name, help } of families) {
    assert.match(name, /^(kafka|odradek)_\w+$/)
    assert.match(help, /^[^\\\n|]+$/)
  }
})

test('without a login, series with names are withheld and counted, and totals stay', () => {
  const expected = ['bytes_total 3', 'size 5', 'odradek_metrics_withheld_series 3']
  for (const detailed of [false, true]) assert.deepEqual(withTopics(3, { withholdsNames: true, detailed }), expected)

  const writer = new MetricWriter({ withholdsNames: true })
  for (const name of nameLabels) writer.add(size, 1, labels({ link: 'east', [name]: '"hidden' }))
  writer.addTotal(size, 1, labels({ group: 'hidden' }))
  writer.add(size, 2, labels({ selection: '', dir: '/a,topic="b' }))
  assert.deepEqual(samplesOf(writer), ['size{selection="",dir="/a,topic=\\"b"} 2', 'odradek_metrics_withheld_series 5'])
})

test('each label is known either to hold names of topics and groups, or not to', () => {
  const harmless = `ackType backup_location broker cause clientId clientSoftwareName clientSoftwareVersion current_state delayedOperation dir
    error family link listener name networkProcessor outcome owner partition problem protocol quantile reason request result scope state
    store subject task version`
  const used = catalogue.flatMap((it) => it.families).flatMap((it) => it.labels)
  assert.deepEqual(new Set(used), new Set([...nameLabels, ...harmless.split(/\s+/)]))
})
