/** The options, or the state of the cluster or the machine, do not allow the call. The message names the remedy. */
export class UsageError extends Error {
  override readonly name = 'UsageError'
}
