#!/usr/bin/env node
// The `odradek` command. It is a small CommonJS file, so that a Node that cannot load the program can still say why.
import { messageOf } from '../base/log-text.ts'
import { exitCodes } from '../node/exit-codes.ts'
import { checkNodeVersion } from '../node/system/check-node-version.ts'

/** Node's exit code for a main module whose top-level `await` never completes. */
const unfinishedExitCode = 13
const onUnfinished = (): void => void (process.exitCode ??= unfinishedExitCode)

try {
  checkNodeVersion()
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`)
  process.exit(exitCodes.usage)
}
process.once('beforeExit', onUnfinished)
void import('./main.ts').then(() => process.off('beforeExit', onUnfinished))
