/** Each bundle has its own copy of the class, but all share the symbol registry. */
const brand = Symbol.for('odradek.reject-job')

/** A worker's handler throws it for a job that no further attempt can complete. */
export class RejectJob extends Error {
  override readonly name: string = 'RejectJob'

  constructor(message = 'The handler rejected the job.', options?: { readonly cause?: unknown }) {
    super(message, options)
    Object.defineProperty(this, brand, { value: true })
  }

  /** Subclasses inherit this method, and must match only their own instances. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return this === RejectJob ? brand in Object(value) : super[Symbol.hasInstance](value)
  }
}
