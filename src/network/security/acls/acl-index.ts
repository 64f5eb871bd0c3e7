import type { Uuid } from '../../../base/units.ts'
import { type Acl, PatternType, WILDCARD } from './acl.ts'

/** The ACLs of one resource pattern, or of one resource type, by principal. It has no empty sets. */
export type AclsByPrincipal = ReadonlyMap<string, ReadonlySet<Acl>>

type MutableAcls = Map<string, Set<Acl>>

interface TypeIndex {
  readonly literal: Map<string, MutableAcls>
  readonly prefixed: Map<string, MutableAcls>
  /** The number of prefixed ACLs for each length of prefix. */
  readonly prefixLengths: Map<number, number>
  readonly all: MutableAcls
  /** Recent results of `matching`, by resource name. Every change empties it. */
  readonly matches: Map<string, readonly AclsByPrincipal[]>
}

/** Per resource type. A full cache is emptied. */
const cachedNamesMax = 20_000
/** No topic name is longer. */
const cachedNameCharsMax = 249

const noAcls: AclsByPrincipal = new Map()

/**
 * The ACLs of a cluster. Adding or removing one takes constant time. A lookup takes one hash lookup for each distinct length of prefix,
 * whatever the number of ACLs, and a single one for a name that was looked up before.
 */
export class AclIndex {
  private readonly byId = new Map<Uuid, Acl>()
  private readonly types = new Map<number, TypeIndex>()

  /** Replaces an ACL with the same id. */
  add(acl: Acl): void {
    this.remove(acl.id)
    this.byId.set(acl.id, acl)
    let type = this.types.get(acl.resourceType)
    if (type === undefined) {
      type = { literal: new Map(), prefixed: new Map(), prefixLengths: new Map(), all: new Map(), matches: new Map() }
      this.types.set(acl.resourceType, type)
    }
    const patterns = isPrefixed(acl) ? type.prefixed : type.literal
    const ofPattern: MutableAcls = patterns.get(acl.resourceName) ?? new Map()
    patterns.set(acl.resourceName, ofPattern)
    insert(ofPattern, acl)
    insert(type.all, acl)
    countPrefix(type, acl, 1)
    type.matches.clear()
  }

  remove(id: Uuid): void {
    const acl = this.byId.get(id)
    const type = acl === undefined ? undefined : this.types.get(acl.resourceType)
    if (acl === undefined || type === undefined) return
    this.byId.delete(id)
    const patterns = isPrefixed(acl) ? type.prefixed : type.literal
    const ofPattern = patterns.get(acl.resourceName)
    if (ofPattern !== undefined) erase(ofPattern, acl)
    if (ofPattern?.size === 0) patterns.delete(acl.resourceName)
    erase(type.all, acl)
    countPrefix(type, acl, -1)
    type.matches.clear()
  }

  /** The ACLs of each pattern that matches the resource. */
  matching(resourceType: number, name: string): readonly AclsByPrincipal[] {
    const type = this.types.get(resourceType)
    if (type === undefined) return []
    const cached = type.matches.get(name)
    if (cached !== undefined) return cached
    const found: AclsByPrincipal[] = []
    const literal = type.literal.get(name)
    if (literal !== undefined) found.push(literal)
    const wildcard = type.literal.get(WILDCARD)
    if (wildcard !== undefined) found.push(wildcard)
    for (const length of type.prefixLengths.keys()) {
      const prefixed = length > name.length ? undefined : type.prefixed.get(name.slice(0, length))
      if (prefixed !== undefined) found.push(prefixed)
    }
    if (type.matches.size >= cachedNamesMax) type.matches.clear()
    if (name.length <= cachedNameCharsMax) type.matches.set(name, found)
    return found
  }

  ofType(resourceType: number): AclsByPrincipal {
    return this.types.get(resourceType)?.all ?? noAcls
  }
}

export function isPrefixed(acl: Acl): boolean {
  return acl.patternType === PatternType.PREFIXED
}

function insert(acls: MutableAcls, acl: Acl): void {
  acls.set(acl.principal, (acls.get(acl.principal) ?? new Set<Acl>()).add(acl))
}

function erase(acls: MutableAcls, acl: Acl): void {
  const ofPrincipal = acls.get(acl.principal)
  ofPrincipal?.delete(acl)
  if (ofPrincipal?.size === 0) acls.delete(acl.principal)
}

function countPrefix({ prefixLengths }: TypeIndex, acl: Acl, change: 1 | -1): void {
  if (!isPrefixed(acl)) return
  const { length } = acl.resourceName
  const count = (prefixLengths.get(length) ?? 0) + change
  if (count === 0) prefixLengths.delete(length)
  else prefixLengths.set(length, count)
}
