// Turns objects with the shape of a resource file into declarations, and finds the conflicts between them.
import * as v from 'valibot'
import { messageOf } from '../../../base/log-text.ts'
import { CLUSTER_NAME } from '../../../network/security/acls/acl.ts'
import { groupPrefix } from '../../../network/security/principal.ts'
import { decodeText } from '../../../node/user-files.ts'
import { isValidTopicName, topicNameLengthMax } from '../../../protocol/topic-names.ts'
import { type AclBinding, bindingsOf } from '../../acl-bindings.ts'
import { deliveryDelayKey, queueKeys } from '../../queues/queue.ts'
import type { DeclaredGroup, DeclaredQueue, DeclaredQuota, DeclaredTopic, DeclaredUser, Resources } from '../declared.ts'
import { reservedTopicsOf } from '../queue-names.ts'
import { type Path, Problems } from './problems.ts'
import * as schema from './schema.ts'
import { checkSettings } from './settings.ts'
import { unite } from './unite.ts'

export interface FileDeps {
  /** The file's name in messages. */
  readonly name?: string
  /** Both are used only when a password is needed. */
  readonly readFile?: (path: string) => Buffer
  readonly env?: Readonly<Record<string, string | undefined>>
}

/** One YAML document, or one object. */
export interface ResourceDocument {
  readonly given: unknown
  readonly deps: FileDeps
  readonly problems: Problems
}

/** The first declaration of something that only one entry may declare. */
interface Claim {
  readonly problems: Problems
  readonly path: Path
  /** The entry's section and name. */
  readonly owner: string | undefined
}

/** @throws AdminError with one problem on each line */
export function checkResources(given: unknown, deps: FileDeps = {}): Resources {
  const problems = new Problems(deps.name)
  return checkDocuments([{ given, deps, problems }], problems)
}

/** `all` shares its list with the documents' problems. @throws AdminError with one problem on each line */
export function checkDocuments(documents: readonly ResourceDocument[], all: Problems): Resources {
  const claims = new Map<string, Claim>()
  const parts = documents.map((it) => new SectionReader(it, claims).document(it.given))
  all.throwIfAny()
  return unite(parts)
}

class SectionReader {
  private readonly problems: Problems
  private readonly deps: FileDeps
  /** Shared by all documents. */
  private readonly claims: Map<string, Claim>
  private readonly principals = new Map<string, Claim>()
  constructor({ problems, deps }: ResourceDocument, claims: Map<string, Claim>) {
    this.problems = problems
    this.deps = deps
    this.claims = claims
  }

  document(given: unknown): Resources {
    const { sections } = schema
    if (!schema.isMapping(given)) {
      this.problems.add([], `Expected a map with some of the keys ${sections.join(', ')}.`)
      return {}
    }
    for (const key of Object.keys(given))
      if (!sections.includes(key) && !schema.ignoredSections.test(key))
        this.problems.add([key], `Unknown key.${schema.choiceAdvice(key, sections)}`)
    const { cluster, queues, topics, users, groups, quotas } = given
    return {
      cluster: cluster === undefined ? undefined : this.cluster(cluster),
      queues: this.named('queues', queues, (...entry) => this.queue(...entry)),
      topics: this.named('topics', topics, (...entry) => this.topic(...entry)),
      users: this.named('users', users, (...entry) => this.user(...entry)),
      groups: this.named('groups', groups, (...entry) => this.group(...entry)),
      quotas: this.list('quotas', quotas)?.flatMap((it, index) => this.quota(['quotas', index], it) ?? []),
    }
  }

  list(section: string, given: unknown): unknown[] | undefined {
    if (given === undefined || Array.isArray(given)) return given
    this.problems.add([section], 'Expected a list. Start each entry with "- ".')
    return undefined
  }

  /** A map by name, a single name, or a list of names or of entries with `name`. */
  named<T>(section: string, given: unknown, read: (path: Path, name: string, body: unknown) => T | undefined): T[] | undefined {
    const entries = schema.isMapping(given)
      ? Object.entries(given).map(([name, body]) => ({ key: name, name, body: body ?? {} }))
      : this.list(section, schema.isSingleName(given) ? [given] : given)?.map((item, key) => {
          const { name = '', ...body } = schema.isMapping(item) ? item : { name: item }
          return { key, name, body }
        })
    return entries?.flatMap(({ key, name, body }) => {
      const checked = this.parse(schema.name, [section, key], name)
      const declared = checked === undefined ? undefined : read([section, key], checked, body)
      return declared === undefined ? [] : [declared]
    })
  }

  cluster(body: unknown): Resources['cluster'] {
    const config = this.config(['cluster'], body)
    for (const key of config.keys()) this.claimAlone(`setting ${key}`, ['cluster', 'config', key])
    return this.entry(schema.cluster, ['cluster'], body) && { place: this.problems.placeOf(['cluster']), config, written: writtenIn(body) }
  }

  topic(path: Path, name: string, body: unknown): DeclaredTopic | undefined {
    this.claimTopic(path, name)
    const [entry, config] = [this.entry(schema.topic, path, body), this.config(path, body)]
    return entry && { ...entry, name, config, written: writtenIn(body) }
  }

  queue(path: Path, name: string, body: unknown): DeclaredQueue | undefined {
    this.claimTopic(path, name, ...reservedTopicsOf(name))
    const dead = this.config(path, body, 'deadLetterConfig')
    const [entry, config] = [this.entry(schema.queue, path, body), this.config(path, body)]
    if (entry === undefined) return undefined
    const { backoff, maxBackoff, delay, lockDuration, keepFinished, rateLimit, ...rest } = entry
    for (const [option, key] of [
      ['delay', deliveryDelayKey],
      ['keepFinished', queueKeys.keepFinishedMs],
    ] as const) {
      if (entry[option] !== undefined && config.has(key))
        this.problems.add([...path, 'config', key], `"${option}" sets this key too. Keep one.`)
    }
    const times = {
      backoffMs: backoff,
      maxBackoffMs: maxBackoff,
      lockDurationMs: lockDuration,
      keepFinishedMs: keepFinished,
    }
    return {
      ...rest,
      ...times,
      name,
      config: delay === undefined ? config : new Map(config).set(deliveryDelayKey, String(Math.round(delay))),
      written: writtenIn(body),
      deadLetterConfig: entry.deadLetterConfig && dead,
      deadLetterWritten: writtenIn(body, 'deadLetterConfig'),
      rateLimit: rateLimit && { max: rateLimit.max, perMs: Math.ceil(rateLimit.per) },
    }
  }

  user(path: Path, name: string, body: unknown): DeclaredUser | undefined {
    if (name.startsWith('User:')) this.problems.add(path, 'Write the name without "User:".')
    const entry = this.entry(schema.user, path, body)
    this.claimPrincipal(path, `User:${name}`, entry)
    if (entry === undefined) return undefined
    const { password, place } = entry
    if (password !== undefined) this.claimAlone(`password ${name}`, [...path, 'password'])
    const acls = this.acls(path, `User:${name}`, entry.acls)
    return { ...entry, name, acls, password: password && (() => readPassword(new Problems(place), name, password, this.deps)) }
  }

  group(path: Path, name: string, body: unknown): DeclaredGroup | undefined {
    if (name.startsWith(groupPrefix)) this.problems.add(path, `Write the name without "${groupPrefix}".`)
    const entry = this.entry(schema.group, path, body)
    this.claimPrincipal(path, groupPrefix + name, entry)
    if (name === '*' && entry?.absent !== true) this.problems.add(path, 'Groups have no wildcard. For everyone, declare the user "*".')
    for (const [index, { deny }] of (entry?.acls ?? []).entries())
      if (deny === true) this.problems.add([...path, 'acls', index], 'A DENY for a group matches nobody. Deny a user, or allow less.')
    return entry && { ...entry, name, acls: this.acls(path, groupPrefix + name, entry.acls) }
  }

  quota(path: Path, body: unknown): DeclaredQuota | undefined {
    const entry = this.entry(schema.quota, path, body)
    if (entry === undefined) return undefined
    const { user, clientId, ip, absent, place, ...quotas } = entry
    const entity = defined({ user, 'client-id': clientId, ip })
    if ((ip === undefined) === (user === undefined && clientId === undefined))
      this.problems.add(path, 'Name a user, a clientId, both, or an ip. The name null stands for the default.')
    this.claimAlone(JSON.stringify(entity), path)
    return { entity, quotas: defined(quotas), absent, place, written: writtenIn(body) }
  }

  private acls(path: Path, principal: string, entries?: v.InferOutput<typeof schema.acl>[]): AclBinding[] | undefined {
    const bindings = entries?.flatMap((it, index) => this.bindings([...path, 'acls', index], principal, it))
    return bindings && [...new Map(bindings.map((it) => [JSON.stringify(it), it])).values()]
  }

  private bindings(path: Path, principal: string, acl: v.InferOutput<typeof schema.acl>): AclBinding[] {
    const { role, operations = [], hosts = ['*'], queues } = acl
    // The command line's default is ALL, which a forgotten line must not grant.
    if (role === undefined && operations.length === 0) this.problems.add(path, 'Add a role or operations.')
    const of = (resourceType: AclBinding['resourceType'], names: string[] = []) =>
      names.map((resourceName) => ({ resourceType, resourceName }))
    const cluster = of('CLUSTER', acl.cluster === true ? [CLUSTER_NAME] : [])
    try {
      return bindingsOf({
        principals: hosts.map((host) => ({ principal, host, permission: acl.deny === true ? 'DENY' : 'ALLOW' })),
        resources: [...of('TOPIC', acl.topics), ...of('GROUP', acl.groups), ...of('TRANSACTIONAL_ID', acl.transactionalIds), ...cluster],
        queues,
        patternType: acl.prefixed === true ? 'PREFIXED' : 'LITERAL',
        operations,
        roles: role === undefined ? [] : [role],
      })
    } catch (error) {
      this.problems.add(path, messageOf(error))
      return []
    }
  }

  private parse<T>(shape: v.GenericSchema<unknown, T>, path: Path, given: unknown): T | undefined {
    const result = v.safeParse(shape, given, { abortPipeEarly: true })
    for (const issue of result.issues ?? []) this.problems.add([...path, ...(issue.path ?? []).map((it) => it.key)], issue.message)
    return result.success ? result.output : undefined
  }

  private entry<T extends object>(shape: v.GenericSchema<unknown, T>, path: Path, body: unknown): (T & { place: string }) | undefined {
    const entry = this.parse(shape, path, body)
    if (entry === undefined) return undefined
    const others = Object.keys(entry).filter((it) => !['absent', 'user', 'clientId', 'ip'].includes(it))
    if ('absent' in entry && entry.absent === true && others.length > 0)
      this.problems.add(path, `"absent" deletes the resource. Remove either it or ${others.join(', ')}.`)
    return { ...entry, place: this.problems.placeOf(path) }
  }

  /** Reads the unchecked entry, so that a wrong field hides no wrong setting. */
  private config(path: Path, body: unknown, field = 'config') {
    const given = schema.isMapping(body) ? body[field] : undefined
    return checkSettings(this.problems, [...path, field], schema.isMapping(given) ? given : {})
  }

  private claimTopic(path: Path, name: string, ...parts: string[]): void {
    if (!isValidTopicName(name))
      this.problems.add(path, `Use a name of up to ${topicNameLengthMax} ASCII letters, digits, ".", "_" and "-".`)
    const owner = `${String(path[0])} ${name}`
    for (const it of [name, ...parts]) {
      const first = this.claim(this.claims, `topic ${it.replaceAll('.', '_')}`, path, owner)
      this.conflict(path, first, first?.owner === owner ? 'Keep one.' : 'Keep one. A queue includes its topics, and "." collides with "_".')
    }
  }

  /** Several documents may each add ACLs to a user or group. An entry that revokes them all would contradict the others. */
  private claimPrincipal(path: Path, principal: string, entry?: { absent?: boolean | undefined; acls?: unknown[] | undefined }): void {
    const inDocument = this.claim(this.principals, principal, path)
    if (inDocument !== undefined) return this.conflict(path, inDocument)
    const revokes = entry?.absent === true || entry?.acls?.length === 0
    const revoking = this.claims.get(`revocation of ${principal}`)
    const first = this.claim(this.claims, principal, path)
    if (revokes) this.claim(this.claims, `revocation of ${principal}`, path)
    this.conflict(path, revokes ? first : revoking, 'With "absent" or an empty "acls", it must be declared only once.')
  }

  private claimAlone(id: string, path: Path): void {
    this.conflict(path, this.claim(this.claims, id, path))
  }

  /** Returns the earlier claim, if there is one. */
  private claim(claims: Map<string, Claim>, id: string, path: Path, owner?: string): Claim | undefined {
    const first = claims.get(id)
    if (first === undefined) claims.set(id, { problems: this.problems, path, owner })
    return first
  }

  private conflict(path: Path, first: Claim | undefined, advice = 'Keep one.'): void {
    if (first !== undefined)
      this.problems.add(path, `Already declared by ${first.path.join('.')} (${first.problems.placeOf(first.path)}). ${advice}`)
  }
}

/** The text of the single values in an entry and its `config`, or in another map of settings. */
function writtenIn(body: unknown, field = 'config'): Map<string, string> {
  if (!schema.isMapping(body)) return new Map()
  const maps = field === 'config' ? [body, body[field]] : [body[field]]
  const entries = maps.flatMap((it) => (schema.isMapping(it) ? Object.entries(it) : []))
  return new Map(
    entries.flatMap(([key, value]) => (['string', 'number', 'boolean'].includes(typeof value) ? [[key, String(value)] as const] : [])),
  )
}

function defined<T>(record: Record<string, T | undefined>): Record<string, T> {
  return Object.fromEntries(Object.entries(record).filter((it): it is [string, T] => it[1] !== undefined))
}

function readPassword(problems: Problems, user: string, { env, file = '' }: v.InferOutput<typeof schema.password>, deps: FileDeps): string {
  let cause = env === undefined ? `the file ${file} is empty` : `the variable ${env} is empty or not set`
  try {
    const text = env === undefined ? decodeText(file, deps.readFile?.(file) ?? Buffer.alloc(0)) : deps.env?.[env]
    const password = text?.replace(/[\r\n]\s*$/, '') ?? ''
    if (password.includes('\n')) cause = `${env ?? file} has several lines`
    else if (password !== '') return password
  } catch (error) {
    cause = messageOf(error).replace(/\.$/, '')
  }
  return problems.fail([], `Cannot read the password of user ${user}: ${cause}.`)
}
