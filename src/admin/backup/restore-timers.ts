// Keeps the delayed jobs of a queue with that queue in a restore.
import { deadLetterKeys } from '../../config/dead-letter-configs.ts'
import { moverGroupOf, timersKey, timerTopicOf } from '../../protocol/queues/job-timers.ts'
import { holesOf } from './holes.ts'
import type { BackupGroupOffset, BackupTopic, Manifest } from './manifest.ts'

interface Target {
  readonly source: BackupTopic
  readonly name: string
}

/** The backup's queues, by the names of their timer topics. Only the name of an excluded topic is known. */
export function queuesByTimerTopic({ topics, settings, excluded = [] }: Manifest): Map<string, string> {
  const timerTopics = new Set([...topics.filter((it) => timersKey in it.configs).map((it) => it.name), ...excluded])
  const queues = settings.groups.filter((it) => it.configs[deadLetterKeys.topicName]).map((it) => it.groupId)
  return new Map(queues.filter((it) => timerTopics.has(timerTopicOf(it))).map((it) => [timerTopicOf(it), it]))
}

/**
 * Returns all group offsets of the backup. A job moves between a queue and its timer topic in both directions. If the topic that it moved
 * to is incomplete, the group that moved it starts at the first record, so that the job repeats and is not lost.
 */
export function planTimers(manifest: Manifest, targets: readonly Target[]): { offsets: BackupGroupOffset[]; warnings: string[] } {
  const bySource = new Map(targets.map((it) => [it.source.name, it]))
  const changes = new Map<string, { readonly group: string; readonly rewinds: boolean }>()
  const warnings: string[] = []
  for (const [timerTopic, name] of queuesByTimerTopic(manifest)) {
    const [queue, timers] = [bySource.get(name), bySource.get(timerTopic)]
    const newName = queue?.name ?? name
    if (timers?.name !== timerTopicOf(newName)) {
      if (queue !== undefined)
        warnings.push(
          `Queue ${newName} lacks the backup's delayed jobs, because ${timerTopicOf(newName)} is not among the restored topics.`,
        )
      continue
    }
    const rewinds = !isComplete(queue) || !isComplete(timers)
    changes.set(`${timerTopic} ${moverGroupOf(name)}`, { group: moverGroupOf(newName), rewinds })
    changes.set(`${name} ${name}`, { group: name, rewinds: !isComplete(timers) })
    if (!isComplete(timers))
      warnings.push(`Topic ${timers.name} is incomplete, so the finished jobs of queue ${newName} run again, delayed ones several times.`)
    else if (rewinds)
      warnings.push(`Topic ${newName} is incomplete or not restored, so the delayed jobs in ${timers.name} can run several times.`)
  }
  const offsets = manifest.groupOffsets.map((it) => {
    const { group = it.group, rewinds = false } = changes.get(`${it.topic} ${it.group}`) ?? {}
    const offset = bySource.get(it.topic)?.source.partitions[it.partition]?.logStartOffset ?? 0
    return { ...it, group, ...(rewinds && { offset, metadata: '', finished: [] }) }
  })
  return { offsets, warnings }
}

function isComplete(target: Target | undefined): boolean {
  const partitions = target?.source.partitions
  return partitions !== undefined && holesOf(partitions).length === 0 && !partitions.some((it) => it.isUnreadable === true)
}
