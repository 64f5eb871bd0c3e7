// The pages of docs/reference/api, which TypeDoc generates from the published declarations. Each page ends with a digest of its inputs
// and its text, so the check finds a stale or edited page without installing TypeDoc.
import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { pathToFileURL } from 'node:url'
import { root } from './paths.mjs'
import { installSiteTools } from './site-tools.mjs'

const generator = join(root, 'site', 'api-reference.mjs')
const read = (file) => readFileSync(file, 'utf8').replaceAll('\r\n', '\n')

/** The page of each entry point in package.json, and the written pages that it links to. */
const entryPoints = {
  '.': { page: 'node', related: 'the [guide](../../build/node-api.md)' },
  './client': { page: 'client', related: 'the [guide](../../build/client.md)' },
  './testing': { page: 'testing', related: 'the [guide](../../build/testing.md)' },
  './kafkajs': { page: 'kafkajs', related: 'the [guide](../../build/other-clients.md#kafkajs)' },
  './opentelemetry': { page: 'opentelemetry', related: 'the [guide](../../build/tracing.md)' },
}

/** @param {string} text @param {string[]} inputs */
export function withDigest(text, inputs) {
  const hash = createHash('sha256').update(JSON.stringify([text, inputs]))
  return `${text}\n<!-- digest ${hash.digest('hex').slice(0, 16)} -->\n`
}

/** @param {string} page @param {string[]} inputs */
export const matchesDigest = (page, inputs) => page === withDigest(page.replace(/\n<!-- digest \w+ -->\n$/, ''), inputs)

function generatorInputs() {
  const { packages } = JSON.parse(read(join(root, 'site', 'package-lock.json')))
  return [read(generator), ...['typedoc', 'typescript'].map((name) => packages[`node_modules/${name}`].version)]
}

/** The `path` of each page, with `isCurrent()` and `generate()`. @param {string} dist @param {string} generatedNote */
export function apiPages(dist, generatedNote) {
  const { exports } = JSON.parse(read(join(root, 'package.json')))
  const subpaths = Object.keys(exports).filter((it) => it !== './package.json')
  return subpaths.map((subpath) => {
    if (!(subpath in entryPoints)) throw new Error(`Add the entry point ${subpath} to scripts/lib/api-reference.mjs`)
    const { page, related } = entryPoints[subpath]
    const path = `docs/reference/api/${page}.md`
    const declarations = join(dist, relative('dist', exports[subpath].require.types))
    const head = `# API of \`odradek${subpath.slice(1)}\`\n\n${generatedNote}\n\nSee also ${related}.\n\n`
    const inputs = [head, read(declarations), ...generatorInputs()]
    return {
      path,
      isCurrent: () => existsSync(join(root, path)) && matchesDigest(read(join(root, path)), inputs),
      async generate() {
        installSiteTools()
        const { renderDeclarations } = await import(pathToFileURL(generator).href)
        return withDigest(head + (await renderDeclarations(declarations)), inputs)
      },
    }
  })
}
