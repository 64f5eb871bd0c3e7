/** Each bundle and each `vm` context has its own copy of the class, but all share the symbol registry. */
const brand = Symbol.for('odradek.error')

/** The class of all errors that `odradek` and `odradek/testing` report. A subclass sets the name and narrows the code. */
export class OdradekError<Code extends string = string> extends Error {
  override readonly name: string = 'OdradekError'
  readonly code: Code
  constructor(code: Code, message: string, options?: ErrorOptions) {
    super(message, options)
    this.code = code
    Object.defineProperty(this, brand, { value: true })
  }

  /** Subclasses inherit this method, and must match only their own instances. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return this === OdradekError ? brand in Object(value) : super[Symbol.hasInstance](value)
  }
}
