// The claims on a cluster's folder, and the stamps by which a key names the claim that it was written under.
//
//   <cluster id>/claims/<generation>.<sequence>.<branch>.<token>      The content lists the ancestors of the branch.
//   <upload id>_<branch>_<sequence>                                   Releases without claims read this as an id.
//   <any other key>.claim_<branch>_<sequence>
import { type ObjectStore, pagesOf, StoreError } from '../../base/object-store.ts'
import { type Claim, type Lineage, lineageFields, type Stamp } from './lineage.ts'
import { parseStruct } from '../../protocol/json-struct.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'

const claimName = /\/(\d{6})\.(\d{12})\.([\da-f]{16})\.([\w-]+)$/
const stampInName = /_([\da-f]{16})_(\d{1,12})\.[^/]*$/
const stampAtEnd = /\.claim_([\da-f]{16})_(\d{1,12})$/

export function claimsFolder(clusterId: string): string {
  return `${clusterId}/claims/`
}

function rankOf({ generation, sequence }: Pick<Claim, 'generation' | 'sequence'>): string {
  return `${String(generation).padStart(6, '0')}.${String(sequence).padStart(12, '0')}`
}

export function claimKey(clusterId: string, claim: Claim): string {
  return `${claimsFolder(clusterId)}${rankOf(claim)}.${claim.branch}.${claim.token}`
}

export async function listClaims(store: ObjectStore, clusterId: string, from = { generation: 0, sequence: 0 }): Promise<Claim[]> {
  const folder = claimsFolder(clusterId)
  const claims: Claim[] = []
  for await (const objects of pagesOf(store, folder, { after: folder + rankOf(from) })) {
    for (const { key } of objects) {
      const [, generation, sequence, branch = '', token] = claimName.exec(key) ?? []
      if (token !== undefined) claims.push({ generation: Number(generation), sequence: Number(sequence), branch, token })
    }
  }
  return claims
}

export function encodeLineage({ generation, branch, sequence, ancestors }: Lineage): Buffer {
  return withChecksum(JSON.stringify({ generation, branch, sequence, ancestors }))
}

export async function loadLineage(store: ObjectStore, clusterId: string, claim: Claim): Promise<Lineage> {
  const key = claimKey(clusterId, claim)
  const lineage = parseStruct(lineageFields, verifiedLine(await store.get(key))) as Lineage | null
  if (lineage === null) throw new StoreError('corrupt', `${key} is corrupt`)
  return lineage
}

export function withChecksum(line: string): Buffer {
  return Buffer.from(`${line}\n${crc32c(Buffer.from(line))}\n`)
}

/** Empty if the checksum is wrong. */
export function verifiedLine(bytes: Buffer): string {
  const [line = ''] = bytes.toString().split('\n', 1)
  return withChecksum(line).equals(bytes) ? line : ''
}

export function stamped(name: string, stamp: Stamp | null): string {
  return stamp === null ? name : `${name}_${stamp.branch}_${stamp.sequence}`
}

export function stampedKey(key: string, stamp: Stamp | null): string {
  return stamp === null ? key : stamped(`${key}.claim`, stamp)
}

/** Null for the objects of earlier releases, which belong to every history. */
export function stampOf(key: string): Stamp | null {
  const [, branch, sequence] = stampAtEnd.exec(key) ?? stampInName.exec(key) ?? []
  return branch === undefined ? null : { branch, sequence: Number(sequence) }
}

/** Leaves the keys of segments unchanged. */
export function withoutStamp(key: string): string {
  return key.replace(stampAtEnd, '')
}
