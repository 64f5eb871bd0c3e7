/** The four messages of SCRAM (RFC 5802, section 7). A parser returns null for a message that violates the grammar. */

export interface ClientFirst {
  /** The channel-binding flag and the authorization id, with both commas. */
  readonly gs2Header: string
  readonly requiresChannelBinding: boolean
  /** Empty if absent. */
  readonly authorizationId: string
  readonly user: string
  readonly nonce: string
  readonly extensions: ReadonlyMap<string, string>
  /** The message without its GS2 header. */
  readonly bare: string
}

export interface ServerFirst {
  readonly nonce: string
  readonly salt: Buffer
  readonly iterations: number
}

export interface ClientFinal {
  readonly channelBinding: Buffer
  readonly nonce: string
  readonly proof: Buffer
  readonly withoutProof: string
}

const noncePattern = /^[\x21-\x2b\x2d-\x7e]+$/

/** The mandatory extension `m=` is rejected, as the RFC requires. */
export function parseClientFirst(message: string): ClientFirst | null {
  const [flag = '', authorization = '', ...bare] = message.split(',')
  const authorizationId = authorization === '' ? '' : unescapeName(valueOf(authorization, 'a'))
  const user = unescapeName(valueOf(bare[0], 'n'))
  const nonce = nonceOf(bare[1])
  const extensions = parseExtensions(bare.slice(2))
  const requiresChannelBinding = flag.startsWith('p=')
  if (flag !== 'n' && flag !== 'y' && !requiresChannelBinding) return null
  if (authorizationId === null || user === null || nonce === null || extensions === null) return null
  return { gs2Header: `${flag},${authorization},`, requiresChannelBinding, authorizationId, user, nonce, extensions, bare: bare.join(',') }
}

export function parseServerFirst(message: string): ServerFirst | null {
  const fields = message.split(',')
  const nonce = nonceOf(fields[0])
  const salt = decodeBase64(valueOf(fields[1], 's'))
  const iterations = valueOf(fields[2], 'i') ?? ''
  if (nonce === null || salt === null || !/^[1-9]\d{0,8}$/.test(iterations) || parseExtensions(fields.slice(3)) === null) return null
  return { nonce, salt, iterations: Number(iterations) }
}

export function parseClientFinal(message: string): ClientFinal | null {
  const fields = message.split(',')
  const proof = decodeBase64(valueOf(fields.pop(), 'p'))
  const channelBinding = decodeBase64(valueOf(fields[0], 'c'))
  const nonce = nonceOf(fields[1])
  if (proof === null || channelBinding === null || nonce === null || parseExtensions(fields.slice(2)) === null) return null
  return { channelBinding, nonce, proof, withoutProof: fields.join(',') }
}

/** Returns the server's signature. */
export function parseServerFinal(message: string): Buffer | null {
  const [first, ...extensions] = message.split(',')
  return parseExtensions(extensions) === null ? null : decodeBase64(valueOf(first, 'v'))
}

export function escapeName(name: string): string {
  return name.replaceAll('=', '=3D').replaceAll(',', '=2C')
}

function unescapeName(text: string | null): string | null {
  if (text === null || text.includes('\0') || /=(?!2C|3D)/.test(text)) return null
  return text.replace(/=2C|=3D/g, (escape) => (escape === '=2C' ? ',' : '='))
}

/** Null unless the field is `name=` and a non-empty value. */
function valueOf(field: string | undefined, name: string): string | null {
  return field !== undefined && field.length > 2 && field.startsWith(`${name}=`) ? field.slice(2) : null
}

function nonceOf(field: string | undefined): string | null {
  const nonce = valueOf(field, 'r')
  return nonce !== null && noncePattern.test(nonce) ? nonce : null
}

/** Buffer.from skips invalid characters, so the result is encoded again and compared. */
function decodeBase64(text: string | null): Buffer | null {
  const bytes = Buffer.from(text ?? '', 'base64')
  return bytes.toString('base64') === text ? bytes : null
}

/** Kafka allows names of more than one letter. */
function parseExtensions(fields: readonly string[]): ReadonlyMap<string, string> | null {
  const extensions = new Map<string, string>()
  for (const field of fields) {
    const [, name, value] = /^([A-Za-z]+)=([^\0]+)$/.exec(field) ?? []
    if (name === undefined || value === undefined || name === 'm') return null
    extensions.set(name, value)
  }
  return extensions
}
