// Carries out a plan. The cluster is the only record of progress, so a repeated restore continues where it stopped.
//
//  1. The group settings are added, and all topics are created read-only. They name the backup, so that a later attempt finds it.
//  2. The schemas are restored, before any record that needs them.
//  3. Each topic gets its records, and becomes writable. It has had its group offsets since step 1.
//  4. Users, ACLs and quotas come last, because they can take away the rights of this client. They do not depend on steps 1 to 3.
import type { ObjectStore } from '../../base/object-store.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, hasCode } from '../../network/client/admin-error.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal-topics.ts'
import { abbreviated } from '../abbreviated.ts'
import { checkNoRefusal } from '../restore-engine/findings.ts'
import { type WriterOptions, RestoreWriter } from '../restore-engine/partition-writer.ts'
import { isPending } from '../restore-engine/new-cluster.ts'
import { abortedCount, RestoreSequence, type StoredTopic } from '../restore-engine/restore-sequence.ts'
import type { TopicOffsets } from '../restore-engine/topic-offsets.ts'
import { isTopicFailure, makeWritable } from '../restore-engine/topic-steps.ts'
import { describeMirrors, type MirrorTopic } from '../mirrors/describe-mirrors.ts'
import { joinBatches } from './join-batches.ts'
import { lastEpochOf, readBatches } from './read-batches.ts'
import { Repository } from './repository.ts'
import type { BackupRestorePlan, PlannedBackupTopic } from './restore-plan.ts'
import { applyGroupSettings, applySettings } from './restore-settings.ts'
import { addSchemas } from './schemas.ts'

export interface BackupRunOptions extends WriterOptions {
  /** Completes a topic although some of its groups refuse their offsets. */
  readonly skipActiveGroups?: boolean | undefined
}

export interface RestoredBackupTopic {
  readonly name: string
  /** The transactions that were open at the cut, counted once per partition. */
  readonly abortedTransactions: number
  /** With `skipActiveGroups`: the groups that did not get their offsets. */
  readonly skippedGroups: readonly string[]
}

export interface BackupRestoreReport {
  readonly restored: RestoredBackupTopic[]
  /** These topics are read-only, or were not created. */
  readonly failed: { readonly name: string; readonly message: string }[]
  readonly warnings: string[]
}

/** Topics succeed or fail independently, except that all wait for the schemas. Rejects with AdminError if only another step fails. */
export function runBackupRestore(
  client: AdminClient,
  store: ObjectStore,
  plan: BackupRestorePlan,
  options: BackupRunOptions = {},
): Promise<BackupRestoreReport> {
  return new BackupRestore(client, new Repository(store, client, plan.cipher), options, plan.producerIdFloor).run(plan)
}

class BackupRestore {
  private readonly client: AdminClient
  private readonly repository: Repository
  private readonly options: BackupRunOptions
  private readonly writer: RestoreWriter
  private readonly sequence: RestoreSequence
  private readonly report: BackupRestoreReport

  constructor(client: AdminClient, repository: Repository, options: BackupRunOptions, producerIdFloor: number) {
    this.client = client
    this.repository = repository
    this.options = options
    this.writer = new RestoreWriter(client, options, producerIdFloor)
    this.sequence = new RestoreSequence(client, this.writer, (refused) => this.checkGroups(refused))
    this.report = { restored: [], failed: [], warnings: this.sequence.warnings }
  }

  async run(plan: BackupRestorePlan): Promise<BackupRestoreReport> {
    checkNoRefusal(plan.findings)
    const { client, report } = this
    try {
      await this.restoreTopics(plan)
    } catch (error) {
      if (!isTopicFailure(error)) throw error
      const names = plan.topics.filter(isPending).map((it) => it.name)
      if (names.length === 0) {
        await applySettings(client, plan.settings)
        throw error
      }
      report.failed.push(...names.map((name) => ({ name, message: error.message })))
    }
    try {
      report.warnings.push(...(await applySettings(client, plan.settings)).warnings)
    } catch (error) {
      // This error must not hide those of the topics.
      if (report.failed.length === 0 || !isTopicFailure(error)) throw error
      report.warnings.push(`Users, ACLs, quotas and cluster-wide settings are not complete. ${error.message}`)
    }
    return report
  }

  /** Rejects if a step fails that all topics need. */
  private async restoreTopics({ topics, schemas, settings }: BackupRestorePlan): Promise<void> {
    const { client, report } = this
    await applyGroupSettings(client, settings)
    report.warnings.push(...(await addSchemas(client, schemas)))
    const created = new Map<PlannedBackupTopic, TopicOffsets>()
    const create = async (planned: PlannedBackupTopic) => void created.set(planned, await this.sequence.create(() => this.read(planned)))
    await Promise.all(topics.filter(isPending).map((it) => this.attempt(it, () => create(it))))
    const fill = (isRegistry: boolean) =>
      Promise.all(
        [...created]
          .filter(([it]) => (it.name === SCHEMAS_TOPIC) === isRegistry)
          .map(([planned, offsets]) => this.attempt(planned, () => this.fill(planned, offsets))),
      )
    await fill(true)
    if (report.failed.some((it) => it.name === SCHEMAS_TOPIC)) {
      const message = 'Its schemas were not restored. Repeat the command, or pass --skip-schemas.'
      for (const { name } of created.keys()) if (name !== SCHEMAS_TOPIC) report.failed.push({ name, message })
    } else await fill(false)
  }

  private async attempt(planned: PlannedBackupTopic, step: () => Promise<void>): Promise<void> {
    try {
      await step()
    } catch (error) {
      if (!isTopicFailure(error)) throw error
      // Another command may have completed the same restore. The brokers then refuse the appends and commits of this one.
      const completed = await this.awaitCompleted(planned).catch((other: unknown) => {
        if (isTopicFailure(other)) return null
        throw other
      })
      const remedy = hasCode(error, 'CORRUPT_MESSAGE', 'RESOURCE_NOT_FOUND')
        ? ' --skip-damaged restores the records of the intact objects.'
        : ''
      if (completed === null) this.report.failed.push({ name: planned.name, message: error.message + remedy })
      else this.addRestored(completed, [])
    }
  }

  /** Null unless the topic has left the read-only state. */
  private async awaitCompleted({ name, sourceTopicId }: PlannedBackupTopic): Promise<MirrorTopic | null> {
    const [topic] = (await describeMirrors(this.client, { topics: [name] })).topics
    return topic?.sourceTopicId === sourceTopicId && topic.state === 'stopped' ? makeWritable(this.client, name) : null
  }

  private async read(planned: PlannedBackupTopic): Promise<StoredTopic> {
    let leaderEpoch = 0
    for (const it of planned.partitions) leaderEpoch = Math.max(leaderEpoch, await lastEpochOf(this.repository, it))
    return {
      topic: { ...planned, leaderEpoch },
      groupOffsets: planned.groupOffsets,
      endOffsets: planned.partitions.map((it) => it.endOffset),
    }
  }

  private async fill(planned: PlannedBackupTopic, offsets: TopicOffsets): Promise<void> {
    const partitions = planned.partitions.map((it, partition) => ({ ...it, partition }))
    const { sealed } = await this.sequence.copyAndSeal(offsets, partitions, async (source, writer) => {
      while (writer.logEndOffset < source.endOffset)
        await this.writer.appendAll(writer, joinBatches(readBatches(this.repository, source, writer.logEndOffset), this.options.throttle))
      return source
    })
    this.addRestored(sealed, offsets.refused)
  }

  private checkGroups(refused: readonly string[]): void {
    if (refused.length === 0 || this.options.skipActiveGroups === true) return
    throw new AdminError(
      'NON_EMPTY_GROUP',
      `These groups refuse their offsets: ${abbreviated(refused)}. Such a group has members that read this topic, is of another type ` +
        'here, or needs share groups to be enabled. Stop its members and repeat the command, or pass --skip-active-groups. ' +
        'The topic is read-only until then.',
    )
  }

  private addRestored(sealed: MirrorTopic, skippedGroups: readonly string[]): void {
    this.report.restored.push({ name: sealed.name, abortedTransactions: abortedCount(sealed), skippedGroups })
  }
}
