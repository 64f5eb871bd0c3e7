// Values and parent charts for the tests of the Helm chart.
import { execFileSync } from 'node:child_process'
import { cpSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseAllDocuments } from 'yaml'
import { chartDirectory, helmProgram } from '../../../scripts/lib/helm.mjs'
import { root, runOrThrow } from '../../rig/peers.mjs'
import { temporaryDirectory } from '../../rig/processes.mjs'

export const withoutLogin = { auth: { enabled: false } }

/** Turns on everything that needs no Prometheus Operator. */
export const securedValues = {
  tls: { enabled: true, extraNames: ['127.0.0.1'] },
  auth: { enabled: true },
  config: { 'group.initial.rebalance.delay.ms': 0, 'log.retention.ms': 604800000, 'offsets.topic.num.partitions': 1 },
  users: [
    { name: 'admin', superUser: true },
    {
      name: 'Billing_1',
      acls: [
        { role: 'producer', topics: ['orders'] },
        { role: 'consumer', topics: ['orders'], groups: ['reads-', "it's $(HOME) $$"], prefixed: true },
      ],
    },
  ],
  topics: [{ name: 'orders', partitions: 2, config: { 'retention.ms': 86400000 } }, { name: 'salaries' }],
  external: { enabled: true, addresses: ['k0.example.com:30090', 'k1.example.com:30091', '192.0.2.9:30092'] },
  schemaRegistry: { enabled: true },
}

/** The objects of a release in the namespace `streaming`. `values` override `base`. Throws Helm's error. @returns {any[]} */
export function render(values, { release = 'odradek', chart = chartDirectory, base = withoutLogin } = {}) {
  const args = ['template', release, chart, '--namespace=streaming', '--values=-']
  // Helm exits before its garbage matters.
  const env = { ...process.env, GOGC: '800' }
  const output = execFileSync(helmProgram, args, { env, input: JSON.stringify({ ...base, ...values }), encoding: 'utf8', stdio: 'pipe' })
  return parseAllDocuments(output).map((it) => it.toJS())
}

/** The directory of a release's chart. @param {string} commit */
export function releasedChart(commit) {
  const [archive, directory] = [join(temporaryDirectory('archive'), 'chart.tar'), temporaryDirectory('chart')]
  runOrThrow('git', ['archive', '-o', archive, `${commit}:deploy/helm/odradek`], { cwd: root })
  runOrThrow('tar', ['-xf', archive], { cwd: directory })
  return directory
}

/** The directory of a chart that depends on Odradek's under each alias, without logins. @param {string[]} aliases */
export function parentChart(aliases) {
  const directory = temporaryDirectory('chart')
  cpSync(chartDirectory, join(directory, 'charts/odradek'), { recursive: true })
  const dependencies = aliases.map((alias) => ({ name: 'odradek', version: '*', alias, condition: `${alias}.enabled` }))
  writeFileSync(join(directory, 'Chart.yaml'), JSON.stringify({ apiVersion: 'v2', name: 'shop', version: '1.0.0', dependencies }))
  writeFileSync(join(directory, 'values.yaml'), JSON.stringify(Object.fromEntries(aliases.map((it) => [it, withoutLogin]))))
  return directory
}

/** The text of a key of a Secret or ConfigMap. */
export const contentOf = ({ kind, data }, key) => (kind === 'Secret' ? Buffer.from(data[key], 'base64').toString() : data[key])
