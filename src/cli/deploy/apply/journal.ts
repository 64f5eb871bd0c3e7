// The history of a cluster's changes, and the requests that outlive a run. Every host has a copy, so any machine can continue or undo a run.
// The journal never describes a host's present state.
import { join } from 'node:path'
import * as v from 'valibot'
import { pathExists } from '../../../node/system/files.ts'
import { CommandError } from '../../cluster/context.ts'
import { adminFolderName, type ClusterDescription, readJson } from '../description.ts'
import { parseJson } from '../json-file.ts'
import { unlessDamaged } from '../revisions.ts'
import { HostError, type Session } from '../hosts/host.ts'

export const changesMax = 20

const byName = <T extends v.GenericSchema>(schema: T) => v.record(v.string(), schema)
const texts = v.pipe(v.array(v.string()), v.readonly())
const values = byName(byName(v.nullable(v.string())))
const release = v.nullable(v.object({ name: v.string(), digest: v.string() }))

const changeSchema = v.object({
  at: v.string(),
  by: v.string(),
  /** Without secrets. */
  summary: texts,
  undo: v.object({ settings: values, release: v.optional(release) }),
  /** The change stays the last one, so a second rollback changes nothing. */
  isRolledBack: v.boolean(),
})

const runEntries = {
  /** Some hosts may lack the last change. */
  isUnfinished: v.optional(v.boolean(), false),
  failure: v.nullish(v.string(), null),
  /** The processes that `--restart` replaces, by host. */
  restarts: v.optional(byName(v.object({ processId: v.string(), requestedAt: v.number() })), {}),
  /** The brokers that a run, and not an operator, has put into maintenance. */
  drained: v.optional(v.array(v.number()), []),
}

const stateSchema = v.object({
  ...runEntries,
  intent: v.nullish(v.object({ release, settings: byName(v.string()), hosts: values }), null),
  local: v.optional(v.object({ secrets: byName(v.string()), folderEdits: values }), { secrets: {}, folderEdits: {} }),
  /** The oldest is first. */
  changes: v.optional(v.array(changeSchema), []),
  /** See `WrittenValues`. */
  written: v.optional(byName(texts), {}),
  /** The directory ids with which each node id has been a member. The oldest is first. */
  members: v.optional(byName(texts), {}),
  /** The processes that an unfinished roll has started, by host. The main process is first. */
  updated: v.optional(byName(v.array(v.string())), {}),
})

const copySchema = v.object({ version: v.number(), clusterId: v.string(), epoch: v.number(), sequence: v.number(), state: v.unknown() })

/** `admin/apply.json`, in which release 0.6.0 kept its journal. */
const localSchema = v.object({
  ...runEntries,
  undo: v.nullable(v.object({ settings: values, release: v.nullable(v.object({ digest: v.nullable(v.string()) })) })),
})

export type JournalState = Readonly<v.InferOutput<typeof stateSchema>>

export class Journal {
  state: JournalState
  /** Only a run with most hosts starts an epoch. Two such runs share a host, so the later one knows the earlier one. */
  readonly hasMajority: boolean
  private readonly header: Omit<v.InferOutput<typeof copySchema>, 'state'>
  private readonly sessions: Set<Session>
  private readonly note: (line: string) => void
  private isReplicated: boolean

  /** Ignores a damaged copy, which the next update replaces. */
  constructor(directory: string, { clusterId, nodes }: ClusterDescription, sessions: readonly Session[], note: (line: string) => void) {
    const own = sessions.filter(({ host }) => nodes.some((it) => it.host === host.name))
    const copies = own.flatMap((it) => unlessDamaged(() => parseJson('', it.state.journal ?? '', copySchema)) ?? [])
    const [latest] = copies.filter((it) => it.clusterId === clusterId).sort((a, b) => b.epoch - a.epoch || b.sequence - a.sequence)
    const parsed = v.safeParse(stateSchema, latest?.state ?? readLocalState(directory))
    if (!parsed.success || (latest?.version ?? 1) !== 1)
      throw new CommandError('A newer release has written /etc/odradek/apply/journal.json on the hosts. Use the command of that release.')
    this.state = parsed.output
    this.hasMajority = own.length > nodes.length / 2
    this.header = { version: 1, clusterId, epoch: (latest?.epoch ?? 0) + Number(this.hasMajority), sequence: latest?.sequence ?? 0 }
    this.sessions = new Set(own)
    this.note = note
    this.isReplicated = new Set(own.map((it) => it.state.journal)).size === 1
  }

  /** Continues without a host that fails. Its disk may be full, and this run may be the repair. */
  async update(change: Partial<JournalState>): Promise<void> {
    const state = { ...this.state, ...change }
    if (this.isReplicated && JSON.stringify(state) === JSON.stringify(this.state)) return
    this.state = state
    this.isReplicated = true
    this.header.sequence += 1
    const text = JSON.stringify({ ...this.header, state })
    const save = (session: Session): Promise<void> =>
      session.host.saveJournal(text).catch((error: unknown) => {
        if (!(error instanceof HostError)) throw error
        this.sessions.delete(session)
        this.note(`Warning: ${error.message} This host's history lacks the rest of this run, so check the plan before a rollback.`)
      })
    await Promise.all([...this.sessions].map(save))
  }
}

/** The secrets in one host's copy. */
export function secretsIn(copy = ''): JournalState['local']['secrets'] {
  return unlessDamaged(() => parseJson('', copy, v.object({ state: stateSchema })))?.state.local.secrets ?? {}
}

function readLocalState(directory: string): Partial<JournalState> {
  const path = join(directory, adminFolderName, 'apply.json')
  if (!pathExists(path)) return {}
  const { undo, ...run } = readJson(path, localSchema, 'the journal of "odradek deploy"')
  if (undo === null) return run
  const digest = undo.release?.digest
  const earlier = { settings: undo.settings, release: typeof digest === 'string' ? { name: 'the previous release', digest } : digest }
  const summary = [...(digest === undefined ? [] : ['release']), ...Object.keys(undo.settings)]
  return { ...run, changes: [{ at: 'an unknown time', by: 'release 0.6.0', summary, undo: earlier, isRolledBack: false }] }
}
