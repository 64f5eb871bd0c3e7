// The description of a cluster, `admin/cluster.json`. Every host's folder is derived from it.
import { isIP } from 'node:net'
import * as v from 'valibot'
import { addressOf, canonicalIpv6 } from '../../base/address.ts'
import { usageProblem } from '../../node/exit-codes.ts'
import { readUserText } from '../../node/user-files.ts'
import { parseJson, strictObject } from './json-file.ts'

const hostNameCharsMax = 253
const label = /^[a-z\d](?:[a-z\d-]{0,61}[a-z\d])?$/
/** These values appear in properties files and a systemd unit, so they contain nothing that either would interpret. */
export const rackPattern = /^[\w.:/-]+$/
export const settingNamePattern = /^[\w.-]+$/
export const directoryPattern = /^(?!,)(?:,?\/(?!\.\.?(?:[/,]|$))[\w.+@-]+)+$/

const integer = (min: number, max: number) => v.pipe(v.number(), v.integer(), v.minValue(min), v.maxValue(max))
const port = integer(1, 65_535)
const uuid = v.pipe(v.string(), v.regex(/^[\w-]{22}$/))
const base64 = v.pipe(v.string(), v.base64())
const hostName = v.pipe(
  v.string(),
  v.check((it) => canonicalHost(it) === it),
)
const hostNames = v.pipe(v.array(hostName), v.readonly())
/** JSON rounds larger numbers, so they need quotes. */
const exactNumber = v.pipe(v.number(), v.minValue(Number.MIN_SAFE_INTEGER), v.maxValue(Number.MAX_SAFE_INTEGER))
const settingValue = v.pipe(v.union([v.string(), v.boolean(), exactNumber]), v.transform(String))

const nodeSchema = strictObject({
  id: integer(0, 2 ** 31 - 1),
  host: hostName,
  /** Further names and addresses in this node's certificates. */
  names: v.optional(hostNames),
  /** The address that the broker advertises to clients, if it is not `host` with the client port. */
  clientAddress: v.optional(strictObject({ host: hostName, port })),
  /** They stay in the certificates and among the administrator's bootstrap servers until the user removes them. */
  formerClientAddresses: v.optional(v.pipe(v.array(strictObject({ host: hostName, port })), v.readonly())),
  roles: v.pipe(v.array(v.picklist(['broker', 'controller'])), v.nonEmpty(), v.readonly()),
  rack: v.nullable(v.pipe(v.string(), v.regex(rackPattern))),
  /** The id of the data directory. A replacement gets a new one, even if it keeps the node id. */
  directoryId: uuid,
  /** False for a node that joined the running cluster. */
  isInitialVoter: v.boolean(),
  /** `node join` has prepared the node, and has not seen it in sync. `deploy` may have finished the join since. */
  isJoining: v.optional(v.boolean()),
  /** These override the cluster's settings and the generated ones. Null removes a setting. */
  settings: v.optional(v.record(v.string(), v.nullable(settingValue))),
})

const memberSchema = strictObject({
  ...nodeSchema.entries,
  /** The previous holder of the node id. */
  replaced: v.optional(nodeSchema),
})

/** A server's part of a SCRAM credential. Unlike the salted password, it does not suffice to log in. */
const credentialSchema = v.object({
  name: v.string(),
  mechanism: integer(1, 2),
  iterations: integer(1, 2 ** 31 - 1),
  salt: base64,
  storedKey: base64,
  serverKey: base64,
})

const descriptionSchema = strictObject({
  /** See `descriptionText`. */
  version: v.picklist([1, 2, 3]),
  clusterId: uuid,
  release: v.nullish(strictObject({ name: v.string(), digest: v.string() })),
  isSecure: v.boolean(),
  ports: strictObject({ client: port, controller: port, internal: port, http: port, schemaRegistry: v.nullable(port) }),
  /** The value of `log.dirs`: one path, or several with commas. */
  dataDirectory: v.pipe(v.string(), v.regex(directoryPattern)),
  /** Further properties of every node. */
  settings: v.record(v.pipe(v.string(), v.regex(settingNamePattern)), settingValue),
  /** Absolute paths of the files of an existing CA. Its key is never copied. */
  publicCa: v.nullable(strictObject({ certificate: v.string(), key: v.string(), passwordFile: v.nullable(v.string()) })),
  /** `id@host:port:directory-id,…`. It never changes, because all initial voters must be formatted with the same list. */
  initialControllers: v.string(),
  /** Version 3 stores them in secrets.json. */
  credentials: v.optional(v.array(credentialSchema), []),
  nodes: v.pipe(v.array(memberSchema), v.nonEmpty(), v.readonly()),
  /** Further names and addresses in every node's certificates, such as that of a load balancer. */
  names: v.optional(hostNames),
  /** Former members. They have no folder, and their ids are not used again. */
  removedNodes: v.optional(v.pipe(v.array(memberSchema), v.readonly())),
})

export const secretsSchema = v.object({ credentials: v.array(credentialSchema), settings: v.record(v.string(), v.string()) })

/** `node.json` in a host's folder: the arguments with which the host formats its data directory. */
const manifestSchema = v.object({
  version: v.literal(1),
  clusterId: uuid,
  nodeId: nodeSchema.entries.id,
  directoryId: uuid,
  /** The id of this revision of the folder; see revisions.ts. Release 0.5.0 compares it as a time in ms. */
  writtenAt: integer(0, Number.MAX_SAFE_INTEGER),
  earlier: v.optional(v.array(integer(0, Number.MAX_SAFE_INTEGER))),
  initialControllers: v.nullable(v.string()),
  credentials: v.array(credentialSchema),
})

export type NodeDescription = Readonly<v.InferOutput<typeof memberSchema>>
export type ClusterDescription = Readonly<v.InferOutput<typeof descriptionSchema>>
export type Manifest = Readonly<v.InferOutput<typeof manifestSchema>>

export function readDescription(path: string): ClusterDescription {
  return readJson(path, descriptionSchema, 'the description of the cluster, which "odradek deploy init" writes')
}

export function readManifest(path: string): Manifest {
  return readJson(path, manifestSchema, 'the folder of a host, which "odradek deploy init" or "odradek node join" writes')
}

/** `path` is for errors. @throws StartProblem */
export function parseManifest(path: string, text: string): Manifest {
  return parseJson(path, text, manifestSchema)
}

export function readJson<T>(path: string, schema: v.GenericSchema<unknown, T>, subject: string): T {
  return parseJson(path, readUserText(path, subject), schema)
}

export function jsonText(value: object): string {
  return `${JSON.stringify(value, null, 2)}\n`
}

export function withOwnSettings(
  { settings: _settings, ...node }: NodeDescription,
  settings: NodeDescription['settings'] = {},
): NodeDescription {
  return Object.keys(settings).length === 0 ? node : { ...node, settings }
}

/** Earlier releases drop unknown fields when they write the file. Release 0.5.0 refuses version 2, and release 0.6.0 version 3. */
export function descriptionText(description: ClusterDescription): string {
  // The schema gives the fields one order, which keeps diffs small.
  if (description.version === 3) return jsonText({ ...v.parse(descriptionSchema, description), credentials: undefined })
  const { names = [], removedNodes = [], nodes } = description
  const isExtended = names.length + removedNodes.length > 0 || nodes.some((it) => (it.names?.[0] ?? it.clientAddress) !== undefined)
  return jsonText({ ...description, version: isExtended ? 2 : 1 })
}

/** Returns one spelling for each host: lower case, and IPv6 compressed and without brackets. @throws StartProblem */
export function parseHost(text: string): string {
  const host = canonicalHost(text.trim())
  if (host !== null) return host
  throw usageProblem(
    `${JSON.stringify(text)} is not the name or IP address of a host. A name has letters, digits, hyphens and dots, and no port or user.`,
  )
}

function canonicalHost(text: string): string | null {
  const address = text.replace(/^\[(.*)\]$/, '$1')
  if (isIP(address) === 6) {
    const host = address.includes('%') ? '::' : canonicalIpv6(address)
    return host === '::' ? null : host
  }
  if (isIP(text) === 4) return text === '0.0.0.0' ? null : text
  const name = text.toLowerCase().replace(/\.$/, '')
  const isName = name.length <= hostNameCharsMax && name.split('.').every((it) => label.test(it))
  // A numeric last label is a mistyped IPv4 address.
  return isName && !/(?:^|\.)\d+$/.test(name) ? name : null
}

export const adminFolderName = 'admin'

/** `scp` reads a colon as the end of a host name. No host name has an underscore, so two hosts never share a folder. */
export function folderNameOf(host: string): string {
  return host === adminFolderName ? `${host}_host` : parseHost(host).replaceAll(':', '_')
}

export function clientAddressOf({ ports }: ClusterDescription, { host, clientAddress }: NodeDescription): string {
  return addressOf(clientAddress ?? { host, port: ports.client })
}

export function addressesOf(description: ClusterDescription, role: 'broker' | 'controller'): string {
  return description.nodes
    .filter((it) => it.roles.includes(role))
    .map((it) => (role === 'broker' ? clientAddressOf(description, it) : addressOf({ host: it.host, port: description.ports.controller })))
    .join(',')
}
