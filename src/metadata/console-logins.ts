// The console's logins (decision 0202). The config APIs do not show their resource, so no backup, restore or mirror link copies them.
import type { Timestamp } from '../base/units.ts'
import { parseStruct } from '../protocol/json-struct.ts'
import { consoleLoginFields } from '../protocol/messages/alter-console-login.ts'
import { int32, int64, string, type StructOf } from '../protocol/schema.ts'
import type { ClusterImage } from './image.ts'
import { timelineResource } from './timeline.ts'

const loginMechanisms = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER'] as const
const loginPurposes = ['browser', 'change', 'rebalance'] as const
const loginSources = ['password', 'token', 'provider'] as const

export type LoginMechanism = (typeof loginMechanisms)[number]
export type LoginPurpose = (typeof loginPurposes)[number]
export type WorkPurpose = Exclude<LoginPurpose, 'browser'>
export type LoginSource = (typeof loginSources)[number]

/** Brokers register it, and it is never finalized. */
export const consoleLoginsFeature = { name: 'odradek.console.logins', minSupportedVersion: 0, maxSupportedVersion: 1 } as const

/** The `expiresAt` of work. */
export const noExpiry: Timestamp = Number.MAX_SAFE_INTEGER

const keyPrefix = 'odradek.console.login.'

/** The controller sets the further fields. Its clock gives the times. */
const recordFields = {
  ...consoleLoginFields,
  startedAt: int64('0+'),
  /** The last check by the identity provider; otherwise `startedAt`. */
  renewedAt: int64('0+'),
  usedAt: int64('0+'),
  expiresAt: int64('0+'),
  /** Of the timeline. */
  generation: int32('0+'),
  /** For work: the process of `brokerId` that runs it. */
  incarnationId: string('0+'),
}

interface Kinds {
  readonly purpose: LoginPurpose
  readonly mechanism: LoginMechanism
  readonly source: LoginSource
}

export type LoginRecord = StructOf<typeof recordFields> & Kinds

export function isConsoleLoginKey(name: string): boolean {
  return name.startsWith(keyPrefix)
}

export function isLoginId(text: string): boolean {
  return /^[0-9a-f]{32}$/.test(text)
}

export function hasKnownKinds<T extends Record<keyof Kinds, string>>(login: T): login is T & Kinds {
  const isIn = (known: readonly string[], value: string): boolean => known.includes(value)
  return isIn(loginPurposes, login.purpose) && isIn(loginMechanisms, login.mechanism) && isIn(loginSources, login.source)
}

/** Null if the record is missing or malformed. */
export function loginRecordOf(image: ClusterImage, id: string): LoginRecord | null {
  const text = image.configs.of(timelineResource.type, timelineResource.name).get(keyPrefix + id)
  const record = text === undefined ? null : (parseStruct(recordFields, text) as StructOf<typeof recordFields> | null)
  return record !== null && hasKnownKinds(record) ? record : null
}

/** Includes the ids of malformed records. */
export function loginIdsOf(image: ClusterImage): string[] {
  const names = [...image.configs.of(timelineResource.type, timelineResource.name).keys()]
  return names.filter(isConsoleLoginKey).map((name) => name.slice(keyPrefix.length))
}

/** The ConfigRecord that stores a login, or removes it. The value is ASCII, so its size does not depend on how a znode escapes text. */
export function loginConfigRecord(id: string, record: LoginRecord | null) {
  const escape = (char: string): string => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`
  const value = record && JSON.stringify(record).replace(/[^ -~]/g, escape)
  return { resourceType: timelineResource.type, resourceName: timelineResource.name, name: keyPrefix + id, value }
}

/** A fenced broker serves nobody, so a dead host of Kafka does not count. */
export function brokersSupportLogins(image: ClusterImage): boolean {
  return [...image.brokers.all()].every((it) => it.fenced || it.features.some(({ name }) => name === consoleLoginsFeature.name))
}

/** The secret of a work record exists only in the process that created it. */
export function isAbandonedWork(image: ClusterImage, record: LoginRecord): boolean {
  return record.purpose !== 'browser' && image.brokers.byId(record.brokerId)?.incarnationId !== record.incarnationId
}
