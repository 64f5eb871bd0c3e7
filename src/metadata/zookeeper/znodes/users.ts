import type { ClusterImage } from '../../image.ts'
import { METADATA_VERSION_LATEST } from '../../metadata-version.ts'
import { newRecord } from '../../new-record.ts'
import type { QuotaEntity } from '../../quotas-image.ts'
import type { MetadataRecord } from '../../record-types.ts'
import type { UserScramCredentialRecord } from '../../records/security.ts'
import { configOf, configText, objectOf, parseObject, recordAt, recordIn, recordText, textsIn, ZnodeError } from './json.ts'
import { entityOf, entityPart, partOf, paths } from './paths.ts'
import type { ZnodePlan, ZnodeTree } from './znode-tree.ts'

/**
 * Quotas and SCRAM credentials, which Kafka stores together in `/config/users/<u>`, `/config/users/<u>/clients/<c>`, `/config/clients/<c>`
 * and `/config/ips/<ip>`. Other entity combinations and unknown mechanisms go under `/odradek`.
 */
const roots = [paths.users, paths.clients, paths.ips, paths.otherQuotas, paths.otherScram] as const

const mechanismNames: ReadonlyMap<number, string> = new Map([
  [1, 'SCRAM-SHA-256'],
  [2, 'SCRAM-SHA-512'],
])
const scramKey = /^SCRAM-/

export function planUsers(plan: ZnodePlan, image: ClusterImage): void {
  const all = znodesOf(image)
  for (const root of roots)
    plan.replaceBelow(
      root,
      [...all].filter(([path]) => path.startsWith(`${root}/`)),
    )
}

function znodesOf(image: ClusterImage): ReadonlyMap<string, string> {
  const configs = new Map<string, Map<string, string>>()
  const others = new Map<string, string>()
  const at = (path: string): Map<string, string> => {
    const values = configs.getOrInsertComputed(path, () => new Map())
    return values
  }
  for (const { entity, quotas } of image.quotas.all()) {
    const path = entityPath(entity)
    const plain = path !== null && ![...quotas.keys()].some((key) => scramKey.test(key))
    if (!plain) others.set(...otherQuota(entity, quotas))
    else for (const [key, value] of quotas) at(path).set(key, numberText(value))
  }
  for (const credential of image.security.scramCredentials()) {
    const mechanism = mechanismNames.get(credential.mechanism)
    if (mechanism === undefined) others.set(...otherScram(credential))
    else at(`${paths.users}/${partOf(credential.name)}`).set(mechanism, credentialText(credential))
  }
  return withParents(configs, others)
}

/** As in Kafka, a user that has only per-client quotas gets an empty configuration of its own. */
function withParents(configs: ReadonlyMap<string, ReadonlyMap<string, string>>, others: Map<string, string>): ReadonlyMap<string, string> {
  for (const [path, values] of configs) {
    others.set(path, configText(values))
    const [user, client] = path.split('/clients/')
    if (user === undefined || client === undefined || !user.startsWith(`${paths.users}/`)) continue
    others.set(`${user}/clients`, '')
    if (!configs.has(user)) others.set(user, configText([]))
  }
  return others
}

/** Returns null if Kafka's layout has no path for the entity. */
function entityPath(entity: QuotaEntity): string | null {
  const names = new Map(entity.map((it) => [it.entityType, it.entityName]))
  if (names.size !== entity.length) return null
  const [user, client, ip] = [names.get('user'), names.get('client-id'), names.get('ip')]
  if (user !== undefined && client !== undefined && names.size === 2) {
    return `${paths.users}/${entityPart(user)}/clients/${entityPart(client)}`
  }
  if (names.size !== 1) return null
  if (user !== undefined) return `${paths.users}/${entityPart(user)}`
  if (client !== undefined) return `${paths.clients}/${entityPart(client)}`
  return ip === undefined ? null : `${paths.ips}/${entityPart(ip)}`
}

/** Formats a double so that Java can parse it, including NaN, Infinity and -0.0. */
function numberText(value: number): string {
  return Object.is(value, -0) ? '-0.0' : String(value)
}

/** org.apache.kafka.common.security.scram.internals.ScramCredentialUtils.credentialToString */
function credentialText({ salt, storedKey, serverKey, iterations }: UserScramCredentialRecord): string {
  const base64 = (bytes: Buffer): string => bytes.toString('base64')
  return `salt=${base64(salt)},stored_key=${base64(storedKey)},server_key=${base64(serverKey)},iterations=${iterations}`
}

function otherQuota(entity: QuotaEntity, quotas: ReadonlyMap<string, number>): [string, string] {
  const parts = entity.map(({ entityType, entityName }) => ({ entityType, entityName }))
  const sorted = [...parts].sort((a, b) => (a.entityType < b.entityType ? -1 : 1))
  const texts = [...quotas].map(([key, value]) => [key, numberText(value)])
  return [
    `${paths.otherQuotas}/${partOf(JSON.stringify(sorted))}`,
    JSON.stringify({ version: 1, entity: parts, quotas: Object.fromEntries(texts) }),
  ]
}

function otherScram(credential: UserScramCredentialRecord): [string, string] {
  const record = newRecord('userScramCredential', METADATA_VERSION_LATEST, credential)
  return [`${paths.otherScram}/${partOf(`${credential.mechanism}:${credential.name}`)}`, recordText(record)]
}

/** @throws ZnodeError */
export function* userRecords(tree: ZnodeTree): Iterable<MetadataRecord> {
  for (const user of tree.namesBelow(paths.users)) {
    const path = `${paths.users}/${user}`
    const entity = { entityType: 'user', entityName: entityOf(path) }
    yield* recordsAt(tree, path, [entity])
    for (const client of tree.namesBelow(`${path}/clients`)) {
      const clientPath = `${path}/clients/${client}`
      yield* recordsAt(tree, clientPath, [entity, { entityType: 'client-id', entityName: entityOf(clientPath) }])
    }
  }
  for (const [root, entityType] of [
    [paths.clients, 'client-id'],
    [paths.ips, 'ip'],
  ] as const) {
    for (const part of tree.namesBelow(root)) {
      const path = `${root}/${part}`
      yield* recordsAt(tree, path, [{ entityType, entityName: entityOf(path) }])
    }
  }
  for (const part of tree.namesBelow(paths.otherQuotas)) yield* otherQuotaRecords(tree, `${paths.otherQuotas}/${part}`)
  for (const part of tree.namesBelow(paths.otherScram)) {
    const path = `${paths.otherScram}/${part}`
    yield recordIn('userScramCredential', path, tree.get(path) ?? '')
  }
}

function recordsAt(tree: ZnodeTree, path: string, entity: QuotaEntity): Iterable<MetadataRecord> {
  return entityRecords(path, entity, configOf(path, tree.get(path) ?? ''))
}

/** The quotas and credentials in these entries of an entity's znode. @throws ZnodeError */
export function* entityRecords(path: string, entity: QuotaEntity, entries: Iterable<readonly [string, string]>): Iterable<MetadataRecord> {
  for (const [key, value] of entries) {
    const mechanism = [...mechanismNames].find(([, name]) => name === key)?.[0]
    if (mechanism !== undefined && entity.length === 1) yield credentialRecord(path, entity[0]?.entityName ?? '', mechanism, value)
    else yield recordAt(path, 'clientQuota', { entity, key, value: Number(value), remove: false })
  }
}

function credentialRecord(path: string, name: string, mechanism: number, text: string): MetadataRecord {
  const parts = new Map(text.split(',').map((it) => [it.slice(0, it.indexOf('=')), it.slice(it.indexOf('=') + 1)]))
  const part = (key: string): string => {
    const value = parts.get(key)
    if (value === undefined) throw new ZnodeError(path, `the SCRAM credential has no ${key}`)
    return value
  }
  return recordAt(path, 'userScramCredential', {
    name,
    mechanism,
    salt: Buffer.from(part('salt'), 'base64'),
    storedKey: Buffer.from(part('stored_key'), 'base64'),
    serverKey: Buffer.from(part('server_key'), 'base64'),
    iterations: Number(part('iterations')),
  })
}

function* otherQuotaRecords(tree: ZnodeTree, path: string): Iterable<MetadataRecord> {
  const found = parseObject(path, tree.get(path) ?? '')
  if (!Array.isArray(found['entity'])) throw new ZnodeError(path, "'entity' must be a list")
  const entity = found['entity'].map((it: unknown) => objectOf(path, it)) as unknown as QuotaEntity
  for (const [key, value] of textsIn(path, found, 'quotas')) {
    yield recordAt(path, 'clientQuota', { entity, key, value: Number(value), remove: false })
  }
}
