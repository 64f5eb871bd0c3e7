// `admin/apply.json`: the requests that outlive a run, and the way back from the last change. It never describes a host's present state.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import * as v from 'valibot'
import { adminFolderName, readJson } from '../description.ts'
import { replaceFile } from '../files.ts'

const undoSchema = v.object({
  /** The earlier value of each changed setting, by name and host. Null stands for an absent setting. */
  settings: v.record(v.string(), v.record(v.string(), v.nullable(v.string()))),
  /** Null unless the release changed. `digest` is null if npm installed the earlier one. */
  release: v.nullable(v.object({ digest: v.nullable(v.string()), featureLevels: v.record(v.string(), v.number()) })),
})

const journalSchema = v.object({
  /** Leads to the last state that all hosts had. A rollback keeps it, so a second rollback changes nothing. */
  undo: v.nullable(undoSchema),
  /** Some hosts may lack the last change. */
  isUnfinished: v.boolean(),
  failure: v.nullable(v.string()),
  /** The processes that `--restart` replaces, by host. */
  restarts: v.record(v.string(), v.object({ processId: v.string(), requestedAt: v.number() })),
  /** The brokers that a run, and not an operator, has put into maintenance. */
  drained: v.array(v.number()),
  /** The processes that an unfinished roll has started, by host. The main process is first. */
  updated: v.optional(v.record(v.string(), v.array(v.string())), {}),
})

export type Undo = v.InferOutput<typeof undoSchema>
export type JournalState = Readonly<v.InferOutput<typeof journalSchema>>

export class Journal {
  state: JournalState = { undo: null, isUnfinished: false, failure: null, restarts: {}, drained: [], updated: {} }
  private readonly path: string

  constructor(directory: string) {
    this.path = join(directory, adminFolderName, 'apply.json')
    if (existsSync(this.path)) this.state = readJson(this.path, journalSchema, 'the journal of "odradek apply"')
  }

  update(change: Partial<JournalState>): Promise<void> {
    const state = { ...this.state, ...change }
    if (JSON.stringify(state) !== JSON.stringify(this.state)) replaceFile(this.path, `${JSON.stringify(state, null, 2)}\n`)
    this.state = state
    return Promise.resolve()
  }
}
