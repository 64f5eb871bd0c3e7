// Generates the plain manifests in deploy/kubernetes from the Helm chart, and the chart's copy of the alert rules. Needs Helm.
//   npm run manifests               writes the files
//   npm run manifests -- --check    exits 1 if a file is out of date
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { chartDirectory, helmProgram } from './lib/helm.mjs'
import { optionsOf } from './lib/options.mjs'
import { root } from './lib/paths.mjs'

/** Installations that kept the manifests' id have it on their volumes. */
const clusterId = 'b2RyYWRlay1jbHVzdGVyMQ'

const header = (source) => `# Generated from ${source} by \`npm run manifests\`.\n`

/** The objects of each template, with the chart's default values. The directory's name makes the user choose a cluster without logins. */
function manifests() {
  const values = `--set=clusterId=${clusterId},auth.enabled=false`
  const output = execFileSync(helmProgram, ['template', 'odradek', chartDirectory, '--no-hooks', values], {
    encoding: 'utf8',
  })
  // kustomization.yaml sets the image's tag.
  const [, ...documents] = output.replace(/(image: odradek):.*/g, '$1').split(/^---\n# Source: odradek\/templates\//m)
  const objects = new Map()
  for (const document of documents) {
    const [name, ...lines] = document.trim().split('\n')
    objects.set(name, [...(objects.get(name) ?? []), `${lines.join('\n')}\n`])
  }
  return [...objects].map(([name, texts]) => [
    `deploy/kubernetes/without-login/${name}`,
    header('deploy/helm/odradek') + texts.join('---\n'),
  ])
}

// A chart can read only its own files, and npm packs no symbolic links.
const alerts = 'deploy/prometheus/alerts.yml'
const files = [['deploy/helm/odradek/files/alerts.yml', header(alerts) + readFileSync(join(root, alerts), 'utf8')], ...manifests()]

const { check } = optionsOf({ check: { type: 'boolean' } })
for (const [name, text] of files) {
  const file = join(root, name)
  if (existsSync(file) && readFileSync(file, 'utf8') === text) continue
  if (check) {
    console.error(`${name} is out of date: run npm run manifests`)
    process.exitCode = 1
  } else writeFileSync(file, text)
}
