/** A broken invariant. It fails the enclosing request, background task or coordinator partition (containment.ts), and otherwise ends the process. */
export class AssertionError extends Error {
  override readonly name = 'AssertionError'
}

/** Stays enabled in production. Use it only for bugs in this program, never for invalid input from a peer, a file or a client. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionError(message)
}

/** Makes the type checker prove that every member of a union is handled. Reaching it at run time is a bug. */
export function unreachable(value: never): never {
  throw new AssertionError(`unreachable: ${JSON.stringify(value)}`)
}
