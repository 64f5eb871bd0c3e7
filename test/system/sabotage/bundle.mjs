// Bundles the detectors and the product into one program, with a mutant's edits applied.
import { readFileSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { dirname, join, relative, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'

const directory = dirname(fileURLToPath(import.meta.url))
export const root = dirname(dirname(dirname(directory)))
const output = join(root, '.build', 'sabotage')

/**
 * Applies edits to the text of a source file. @throws Error if a `find` text does not occur exactly once, which means that the mutant is
 * stale
 */
export function edited(file, text, edits) {
  let changed = text
  for (const { find, replace } of edits) {
    const at = changed.indexOf(find)
    if (at === -1) throw new Error(`stale mutant: ${file} does not contain ${JSON.stringify(find)}`)
    if (changed.indexOf(find, at + 1) !== -1) throw new Error(`stale mutant: ${file} contains ${JSON.stringify(find)} more than once`)
    changed = changed.slice(0, at) + replace + changed.slice(at + find.length)
  }
  return changed
}

/** The edited text of each file that the mutant changes. */
export function editedSources(mutant) {
  const files = new Map()
  for (const { file, ...edit } of mutant.edits) {
    const path = resolve(root, 'src', file)
    files.set(path, edited(file, files.get(path) ?? readFileSync(path, 'utf8'), [edit]))
  }
  return files
}

function mutation(sources) {
  return {
    name: 'mutation',
    setup(of) {
      of.onLoad({ filter: /\.ts$/ }, ({ path }) => {
        const contents = sources.get(path)
        return contents === undefined ? undefined : { contents, loader: 'ts', resolveDir: dirname(path) }
      })
    },
  }
}

/** @param mutant null for the unmodified product. @returns the path of the program */
export function bundle(mutant) {
  return bundled(mutant, join(directory, 'detectors.mjs'), 'detectors.mjs')
}

/** Bundles one test file of src/. The bundle's name contains that of the file, which a test may expect in a stack trace. */
export function bundleTest(mutant, test) {
  return bundled(mutant, join(root, 'src', test), `${test.replaceAll('/', '-')}.mjs`)
}

/** Mutants that run at the same time share the bundles of the unmodified product, so each is written once. */
const cleanBundles = new Map()

function bundled(mutant, entry, file) {
  if (mutant !== null) return writeBundle(mutant, entry, file)
  if (!cleanBundles.has(file)) cleanBundles.set(file, writeBundle(null, entry, file))
  return cleanBundles.get(file)
}

async function writeBundle(mutant, entry, file) {
  const name = mutant === null ? 'clean' : mutant.name.replaceAll(/[^a-z0-9]+/gi, '-')
  const outfile = join(output, name, file)
  await mkdir(dirname(outfile), { recursive: true })
  await build({
    entryPoints: [entry],
    outfile,
    bundle: true,
    platform: 'node',
    target: 'node26',
    format: 'esm',
    packages: 'external',
    logLevel: 'silent',
    plugins: mutant === null ? [] : [mutation(editedSources(mutant))],
  })
  return relative(root, outfile)
}
