// The entry point of Kafka's tool names in the container image. The first argument is the tool's name.
import { writeFileSync } from 'node:fs'
import { CommanderError } from 'commander'
import { escapeKey, escapeValue } from 'properties-file/escape'
import { type Environment, impliedListeners, propertiesOfEnvironment } from '../../config/environment.ts'
import { exitCodes } from '../../node/exit-codes.ts'
import { runCommand } from '../cluster/run.ts'
import { processTerminal } from '../cluster/terminal.ts'
import { perform } from './actions.ts'
import { parseTool, type ToolCall } from './parse-tool.ts'

async function main([name = '', ...args]: readonly string[]): Promise<void> {
  if (name === 'write-properties') return writeProperties(args[0] ?? '', process.env)
  let call: ToolCall
  try {
    call = parseTool(name, args, processTerminal)
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error
    return processTerminal.exit(error.exitCode === 0 ? exitCodes.ok : exitCodes.usage)
  }
  const { flags, action } = call
  const status = await runCommand(processTerminal, flags, (context) => perform(context, action))
  if (status !== exitCodes.ok || action.kind !== 'records') return processTerminal.exit(status)
  process.argv.splice(2, Infinity, ...action.odradekArguments)
  await import('../main.ts')
}

/** Writes the KAFKA_* variables as a properties file, for `kafka-storage format`. Only the owner can read it, because it may hold passwords. */
function writeProperties(path: string, environment: Environment): void {
  const variables = propertiesOfEnvironment(environment)
  const implied = variables.some((it) => it.name === 'listeners') ? [] : impliedListeners(variables)
  const lines = [...variables, ...implied].map(({ name, value }) => `${escapeKey(name, true)}=${escapeValue(value, true)}\n`)
  writeFileSync(path, lines.join(''), { mode: 0o600 })
}

await main(process.argv.slice(2))
