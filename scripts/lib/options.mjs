// Command-line parsing for the project's scripts. `--help` prints the header comment of the running script.
import { readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'

/** The file's header comment, without the comment markers. @param {string} file */
function headerComment(file) {
  const lines = readFileSync(file, 'utf8').split('\n')
  const end = lines.findIndex((line) => !line.startsWith('//') && !line.startsWith('#!'))
  return lines
    .slice(0, end)
    .filter((line) => line.startsWith('//') && !line.startsWith('// @'))
    .map((line) => line.replace(/^\/\/ ?/, ''))
    .join('\n')
}

/**
 * Parses `options` with `parseArgs` of node:util. Exits with 0 after `--help`, and with 64 after reporting an unknown option.
 * @template {NonNullable<import('node:util').ParseArgsConfig['options']>} T
 * @param {T} options
 * @param {readonly string[]} [args]
 * @param {string} [moreHelp] generated lines that follow the header comment
 */
export function optionsOf(options, args = process.argv.slice(2), moreHelp = '') {
  return parse({ args: [...args], options }, moreHelp).values
}

/**
 * Like `optionsOf`, for a script that also takes words.
 * @template {NonNullable<import('node:util').ParseArgsConfig['options']>} T
 * @param {T} options
 */
export function optionsAndWordsOf(options) {
  const { values, positionals } = parse({ args: process.argv.slice(2), options, allowPositionals: true }, '')
  return { values, words: positionals }
}

/** @template {import('node:util').ParseArgsConfig & { args: string[] }} T @param {T} config @param {string} moreHelp */
function parse(config, moreHelp) {
  if (config.args.includes('--help')) {
    process.stdout.write(`${headerComment(process.argv[1] ?? '')}\n${moreHelp}`)
    process.exit(0)
  }
  try {
    return parseArgs(config)
  } catch (error) {
    return exitWithUsage(error instanceof Error ? error.message : String(error))
  }
}

/** @param {string} problem @returns {never} */
export function exitWithUsage(problem) {
  process.stderr.write(`${problem}\nRun with --help to list the options.\n`)
  process.exit(64)
}
