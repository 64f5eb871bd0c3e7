import { type ExitCode, exitCodes } from '../../node/exit-codes.ts'

/** A setup error that the user has to fix. The message explains how. */
export class LayoutProblem extends Error {
  override readonly name = 'LayoutProblem'
  readonly exitCode: ExitCode
  constructor(message: string, exitCode: ExitCode = exitCodes.directory) {
    super(message)
    this.exitCode = exitCode
  }
}
