// The file of `user create --client-file`: the Java properties with which an application connects as that user.
import { randomBytes } from 'node:crypto'
import { lstatSync, renameSync, statSync } from 'node:fs'
import { describeCluster } from '../../admin/cluster.ts'
import { saslMechanismsOf } from '../../admin/doctor/address-probe.ts'
import { addressOf } from '../../base/address.ts'
import { messageOf } from '../../base/log-text.ts'
import type { TlsSettings } from '../../base/tls-settings.ts'
import { loginModules } from '../../config/jaas-lookup.ts'
import { plaintext } from '../../config/plaintext.ts'
import type { ScramMechanism } from '../../network/security/sasl/scram-keys.ts'
import { removeFile, unlessMissing } from '../../node/system/files.ts'
import { loadTrusted } from '../../node/tls/credentials.ts'
import { replaceFile } from '../deploy/files.ts'
import { CommandError, type Context, usageError } from './context.ts'

type Properties = Readonly<Record<string, string>>

export interface ClientFile {
  readonly path: string
  readonly exists: boolean
  readonly user: string
  /** All properties except the login. */
  readonly connection: Properties
}

/** The file names the listener that this command uses. Of the command's own settings, only public ones are copied. */
export async function planClientFile(
  context: Context,
  path: string,
  user: string,
  mechanisms: readonly ScramMechanism[],
): Promise<ClientFile> {
  const { protocol, tls } = context.client.options.security ?? plaintext
  const exists = checkTarget(context, path, user)
  const connection = {
    'bootstrap.servers': (await describeCluster(context.client)).brokers.map(addressOf).join(),
    'security.protocol': protocol,
    'sasl.mechanism': await usableMechanism(context, mechanisms),
    ...(tls && trustProperties(tls)),
  }
  if (tls?.keystore)
    context.note(`Your client certificate is not copied. If the listener requires one, add the application's own to ${path}.`)
  return { path, exists, user, connection }
}

/** Writes under another name first, so that a full disk leaves the password unchanged, and a refused password leaves the file unchanged. */
export async function writeClientFile(file: ClientFile, password: string, setPassword: () => Promise<void>): Promise<void> {
  const { path } = file
  const staged = `${path}.${randomBytes(4).toString('hex')}`
  try {
    replaceFile(staged, clientFileText(file, password))
  } catch (error) {
    // The rest of a system error's message names the temporary file.
    throw new CommandError(`Cannot write ${path} (${messageOf(error).split(',')[0]}). Nothing was changed.`)
  }
  try {
    await setPassword()
  } catch (error) {
    removeFile(staged)
    throw error
  }
  try {
    if (!file.exists && unlessMissing(() => lstatSync(path)) !== null) throw new Error('another program has created it')
    renameSync(staged, path)
  } catch (error) {
    throw new CommandError(`The password is set, but ${path} cannot be written: ${messageOf(error)}. The client file is ${staged}.`)
  }
}

/** Returns whether the file exists. */
function checkTarget({ flags, client }: Context, path: string, user: string): boolean {
  const target = unlessMissing(() => lstatSync(path, { bigint: true }))
  if (/^-?$|[/\\]$/.test(path) || target?.isFile() === false)
    throw usageError(`--client-file must name a regular file, and '${path}' does not. Nothing was changed.`)
  if (target === null) return false
  const own = unlessMissing(() => statSync(flags.commandConfig ?? '', { bigint: true }))
  const login = client.options.security?.sasl
  const isOwnUser = login?.mechanism !== 'OAUTHBEARER' && login?.username === user
  if (own?.ino === target.ino && own.dev === target.dev && !isOwnUser)
    throw usageError(`${path} holds your own login. Pass another file to --client-file. Nothing was changed.`)
  return true
}

async function usableMechanism({ client }: Context, mechanisms: readonly ScramMechanism[]): Promise<ScramMechanism> {
  const { security = plaintext, timeoutMs } = client.options
  const own = mechanisms.find((it) => it === security.sasl?.mechanism)
  if (own !== undefined) return own
  const probe = { ports: client.ports, security: { ...security, sasl: null }, timeoutMs }
  const brokers = security.sasl === null ? [] : (await client.metadata([])).brokers
  const offered = (await Promise.all(brokers.map((it) => saslMechanismsOf(probe, probe.security, it)))).flat()
  const strongest = mechanisms.toSorted().findLast((it) => offered.includes(it))
  if (strongest !== undefined) return strongest
  throw new CommandError(
    `This ${security.protocol} listener does not offer ${mechanisms.join(' or ')}, so the client file would not work. ` +
      'Connect to the listener that applications use, or omit --client-file. Nothing was changed.',
  )
}

/** The certificates are encoded again, because the file of a trust store may hold a private key too. */
function trustProperties(tls: TlsSettings): Properties {
  const trusted = loadTrusted(tls)
  return {
    ...(trusted && { 'ssl.truststore.type': 'PEM', 'ssl.truststore.certificates': trusted.map(String).join('') }),
    ...(!tls.checksHostName && { 'ssl.endpoint.identification.algorithm': '' }),
  }
}

function clientFileText({ connection, user }: ClientFile, password: string): string {
  const login = `${loginModules.scram} required username=${jaasString(user)} password=${jaasString(password)};`
  return Object.entries({ ...connection, 'sasl.jaas.config': login })
    .map(([name, value]) => `${name}=${asciiValue(value)}\n`)
    .join('')
}

/** Octal escapes keep a line break from ending the string, and `${…}` and ` # ` from reading as a reference or a comment. */
function jaasString(text: string): string {
  const octal = (it: string): string => `\\${it.charCodeAt(0).toString(8).padStart(3, '0')}`
  return `"${text.replace(/["\\]/g, '\\$&').replace(/\p{Cc}|\$(?=\{)|(?<=\s)#/gu, octal)}"`
}

/** Java reads a properties file as ISO-8859-1. */
function asciiValue(text: string): string {
  const escape = (it: string): string => (it === '\n' ? '\\n' : `\\u${it.charCodeAt(0).toString(16).padStart(4, '0')}`)
  return text.replaceAll('\\', '\\\\').replace(/[^ -~]/g, escape)
}
