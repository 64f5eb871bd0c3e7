import type { ConfigLayer, ReportProblem } from './primitives.ts'

export interface AuthorizerConfig {
  /** `super.users`, each as `type:name`. */
  readonly superUsers: ReadonlySet<string>
  /** `allow.everyone.if.no.acl.found` */
  readonly allowsIfNoAcl: boolean
}

const AUTHORIZER_CLASS = 'authorizer.class.name'
const SUPER_USERS = 'super.users'
const ALLOW_EVERYONE = 'allow.everyone.if.no.acl.found'

/** Kafka's authorizer reads these keys itself, so they are not among the broker's configs. */
export const authorizerKeys: ReadonlySet<string> = new Set([SUPER_USERS, ALLOW_EVERYONE])

const standardAuthorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
/** The authorizer of Kafka's ZooKeeper mode, which has the same rules. */
const aclAuthorizer = 'kafka.security.authorizer.AclAuthorizer'

export function hasAuthorizer({ staticConfig }: { readonly staticConfig: ConfigLayer }): boolean {
  return authorizerConfigOf(staticConfig) !== null
}

/** Null without an authorizer. */
export function authorizerConfigOf(layer: ConfigLayer): AuthorizerConfig | null {
  if (classOf(layer) === '') return null
  return { superUsers: new Set(superUsersOf(layer)), allowsIfNoAcl: allowEveryoneOf(layer) === 'true' }
}

export function checkAuthorizer(layer: ConfigLayer, report: ReportProblem): void {
  const className = classOf(layer)
  if (className === '') return
  if (className !== standardAuthorizer && className !== aclAuthorizer)
    report(
      AUTHORIZER_CLASS,
      `names a class that is not supported, because Java plugins cannot be loaded; use ${standardAuthorizer}`,
      'java-plugin',
    )
  const invalid = superUsersOf(layer).find((it) => !it.includes(':'))
  if (invalid !== undefined) report(SUPER_USERS, `has the entry "${invalid}"; write principals as in User:alice;User:bob`)
}

export function warnAboutAuthorizer(layer: ConfigLayer, warn: ReportProblem): void {
  if (classOf(layer) === '') return
  const superUsers = superUsersOf(layer)
  if (superUsers.length === 0)
    warn(AUTHORIZER_CLASS, `is set without ${SUPER_USERS}. Controllers form a quorum only if their principals are super users`)
  if (superUsers.some((it) => /,\s*User:/.test(it)))
    warn(SUPER_USERS, 'has a comma before "User:", which is read as part of one name; separate principals with semicolons')
  if (!['true', 'false'].includes(allowEveryoneOf(layer))) warn(ALLOW_EVERYONE, 'is neither true nor false, and counts as false')
}

function classOf(layer: ConfigLayer): string {
  return layer.get(AUTHORIZER_CLASS)?.trim() ?? ''
}

/** Semicolons separate the principals, because a distinguished name has commas. */
export function superUsersOf(layer: ConfigLayer): readonly string[] {
  return (layer.get(SUPER_USERS) ?? '')
    .split(';')
    .map((it) => it.trim())
    .filter((it) => it !== '')
}

function allowEveryoneOf(layer: ConfigLayer): string {
  return (layer.get(ALLOW_EVERYONE) ?? 'false').trim().toLowerCase()
}
