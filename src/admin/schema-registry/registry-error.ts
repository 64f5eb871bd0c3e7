/** The message is a clause, and holds no secret. */
export class RegistryError extends Error {
  override readonly name = 'RegistryError'
  readonly kind: 'missing' | 'unavailable' | 'unusable'
  constructor(kind: RegistryError['kind'], message: string) {
    super(message)
    this.kind = kind
  }
}
