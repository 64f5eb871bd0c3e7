import { withOwnBytes } from '../base/own-bytes.ts'
import type { Uuid } from '../base/units.ts'
import { newRecord } from './new-record.ts'
import type { MetadataRecord } from './record-types.ts'
import type {
  AccessControlEntryRecord,
  DelegationTokenRecord,
  RemoveUserScramCredentialRecord,
  UserScramCredentialRecord,
} from './records/security.ts'

/** The SCRAM credentials, ACLs and delegation tokens in the metadata log. */
export class SecurityImage {
  private readonly scram = new Map<string, UserScramCredentialRecord>()
  private readonly entriesById = new Map<Uuid, AccessControlEntryRecord>()
  private readonly tokensById = new Map<string, DelegationTokenRecord>()

  scramCredential(user: string, mechanism: number): UserScramCredentialRecord | undefined {
    return this.scram.get(`${mechanism}:${user}`)
  }

  scramCredentials(): Iterable<UserScramCredentialRecord> {
    return this.scram.values()
  }

  accessControlEntries(): Iterable<AccessControlEntryRecord> {
    return this.entriesById.values()
  }

  accessControlEntry(id: Uuid): AccessControlEntryRecord | undefined {
    return this.entriesById.get(id)
  }

  delegationToken(id: string): DelegationTokenRecord | undefined {
    return this.tokensById.get(id)
  }

  setScram(record: UserScramCredentialRecord): void {
    this.scram.set(`${record.mechanism}:${record.name}`, withOwnBytes(record))
  }

  removeScram(record: RemoveUserScramCredentialRecord): void {
    this.scram.delete(`${record.mechanism}:${record.name}`)
  }

  setEntry(record: AccessControlEntryRecord): void {
    this.entriesById.set(record.id, withOwnBytes(record))
  }

  removeEntry(id: Uuid): void {
    this.entriesById.delete(id)
  }

  setToken(record: DelegationTokenRecord): void {
    this.tokensById.set(record.tokenId, withOwnBytes(record))
  }

  removeToken(id: string): void {
    this.tokensById.delete(id)
  }

  *toRecords(metadataVersion: number): Iterable<MetadataRecord> {
    for (const credential of this.scram.values()) yield newRecord('userScramCredential', metadataVersion, credential)
    for (const entry of this.entriesById.values()) yield newRecord('accessControlEntry', metadataVersion, entry)
    for (const token of this.tokensById.values()) yield newRecord('delegationToken', metadataVersion, token)
  }
}
