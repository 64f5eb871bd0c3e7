// Turns a source file into one that contains all its mutants, each behind a switch.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { maybeInstallTools } from '../tool-packages.mjs'
import { invalidDisableComments } from './logic.mjs'

const toolsDirectory = fileURLToPath(new URL('tools', import.meta.url))

function importInstrumenter() {
  maybeInstallTools(toolsDirectory, "Stryker's instrumenter")
  const file = createRequire(join(toolsDirectory, 'package.json')).resolve('@stryker-mutator/instrumenter')
  return import(pathToFileURL(file).href)
}

/**
 * Throws if a disable comment is invalid. The mutants that a comment disables have the status `Ignored`.
 * @param {string} path @param {string} source
 */
export async function instrument(path, source) {
  const problems = invalidDisableComments(source).map(
    (line) => `${path}:${line}: write this comment as "// Stryker disable next-line MUTATOR: reason".`,
  )
  // The instrumenter warns of a comment that names an unknown mutator.
  const logger = { isDebugEnabled: () => false, debug() {}, info() {}, warn: (text) => problems.push(text) }
  const { Instrumenter } = await importInstrumenter()
  const options = { plugins: null, excludedMutations: [], ignorers: [] }
  const { files, mutants } = await new Instrumenter(logger).instrument([{ name: path, content: source, mutate: true }], options)
  if (problems.length > 0) throw new Error(problems.join('\n'))
  return { instrumented: files[0].content, mutants }
}
