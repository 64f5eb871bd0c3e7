// The omissions in a manifest. Releases up to 0.6.0 write and read only their sentences.
import type { Manifest } from './manifest.ts'
import { isOmissionKind, type Omission, type OmissionKind } from './omissions.ts'

export type StoredOmissions = Pick<Manifest, 'omissions' | 'omissionDetails'>

/** The sentences of 0.5.0 and 0.6.0 that can mean a loss. Do not adapt them to new wording. A group captures a complete list of names. */
const releasedSentences: readonly (readonly [RegExp, OmissionKind])[] = [
  [/^The backup has only the topics /, 'topics-unlisted'],
  [/^The backup has no schemas, because this user may not describe (.+)\.$/, 'topics-denied'],
  [/^The delayed jobs of a queue are missing, .* on topic (.+)\.$/, 'topics-denied'],
  [/^Users /, 'users-refused'],
  [/^ACLs /, 'acls-refused'],
  [/^Quotas /, 'quotas-refused'],
  [/^Cluster-wide settings /, 'cluster-settings-refused'],
  [/^The settings of groups are not /, 'group-settings-refused'],
  [/^The settings of groups that have never run /, 'group-settings-unlisted'],
  [/^The settings of these groups [^:]*: (.+)\.$/s, 'group-settings-denied'],
  [/^Groups may be missing/, 'groups-unlisted'],
  [/^The offsets of these groups /, 'group-offsets-denied'],
  [/^Groups are missing if their coordinator moved/, 'group-coordinators-unchecked'],
  [/^The offsets of these share groups /, 'share-groups-disabled'],
]

export function storedOmissions(omissions: readonly Omission[]): StoredOmissions {
  return { omissions: omissions.map((it) => it.text), omissionDetails: omissions.map(({ text: _text, ...detail }) => detail) }
}

export function hasOnlySentences({ omissionDetails }: StoredOmissions): boolean {
  return omissionDetails === undefined
}

export function omissionsOf({ omissions, omissionDetails }: StoredOmissions): Omission[] {
  return omissions.map((text, index) => {
    const detail = omissionDetails?.[index]
    return detail === undefined ? parseSentence(text) : { ...detail, kind: isOmissionKind(detail.kind) ? detail.kind : 'other', text }
  })
}

/** The omissions that only `later` has. A sentence can have an abbreviated list, which shows further names only by a changed text. */
export function addedOmissions(earlier: StoredOmissions, later: StoredOmissions): Omission[] {
  const kinds = new Set(omissionsOf(earlier).map((it) => it.kind))
  return omissionsOf(later).filter((it) => (hasOnlySentences(later) ? !earlier.omissions.includes(it.text) : !kinds.has(it.kind)))
}

function parseSentence(text: string): Omission {
  for (const [pattern, kind] of releasedSentences) {
    const match = pattern.exec(text)
    if (match !== null) return { kind, text, names: match[1]?.split(', ') }
  }
  return { kind: 'other', text }
}
