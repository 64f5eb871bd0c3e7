// The kinds of things that a backup can lack, and the consequences of each. Manifests store the kinds, so never rename one.

/** A part of a backup that losses.ts compares with an earlier backup. */
export type BackupPart = 'topics' | 'users' | 'acls' | 'quotas' | 'clusterConfigs' | 'groupSettings' | 'groupOffsets' | 'shareOffsets'

interface OmissionRule {
  /** The omission is a loss if an earlier backup has items of this part that it hides. With null, it is never a loss by itself. */
  readonly hides: BackupPart | null
  /** No backup can hold the omitted settings, so the run still succeeds. */
  readonly isExpected?: true
}

const rules = {
  'topics-unlisted': { hides: 'topics' },
  'topics-denied': { hides: 'topics' },
  'users-refused': { hides: 'users' },
  'acls-refused': { hides: 'acls' },
  'quotas-refused': { hides: 'quotas' },
  'cluster-settings-refused': { hides: 'clusterConfigs' },
  'group-settings-refused': { hides: 'groupSettings' },
  'group-settings-unlisted': { hides: 'groupSettings' },
  'group-settings-denied': { hides: 'groupSettings' },
  'groups-unlisted': { hides: 'groupOffsets' },
  'group-offsets-denied': { hides: 'groupOffsets' },
  'group-coordinators-unchecked': { hides: 'groupOffsets' },
  'share-groups-disabled': { hides: 'shareOffsets' },

  // The topics and their end offsets show whether these cost anything.
  'topics-restoring': { hides: null },
  'partitions-unreadable': { hides: null },

  // These concern only changes during the run.
  'topics-created': { hides: null },
  'topics-deleted': { hides: null },
  'records-deleted': { hides: null },
  'tombstones-expired': { hides: null },
  'transactions-incomplete': { hides: null },

  'never-copied': { hides: null, isExpected: true },
  /** The cluster refused to list settings that a backup would only name. */
  'never-copied-unlisted': { hides: null },
  /** Only read, from a manifest of another release. */
  other: { hides: null },
} as const satisfies Record<string, OmissionRule>

export type OmissionKind = keyof typeof rules

export interface Omission {
  readonly kind: OmissionKind
  /** For the operator. */
  readonly text: string
  /** All hidden topics or groups, if the run knows them. */
  readonly names?: readonly string[] | undefined
}

export function isOmissionKind(kind: string): kind is OmissionKind {
  return Object.hasOwn(rules, kind)
}

export function ruleOf({ kind }: Omission): OmissionRule {
  return rules[kind]
}

export function isUnexpected(omission: Omission): boolean {
  return ruleOf(omission).isExpected !== true
}
