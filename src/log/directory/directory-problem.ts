/** The log directories prevent startup. The message includes the remedy. */
export class DirectoryProblem extends Error {
  override readonly name = 'DirectoryProblem'
}
