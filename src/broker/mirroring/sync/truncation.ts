import { readReplicas } from './cluster-state.ts'
import { commitGroupOffsets, readGroupOffsets } from './group-offsets.ts'
import { type LinkTopic, sendUpdates, updateOf } from './link-topics.ts'
import { locally, type LinkProblem } from './problems.ts'
import type { Round } from './round.ts'

/** Starts mirroring once every replica has truncated. One that was left out could keep records whose epochs the source has used too. */
export async function completeTruncations(round: Round): Promise<LinkProblem[]> {
  const { context, link, topics } = round
  const replicas = await locally(
    readReplicas(
      context.local,
      topics.map((it) => it.name),
    ),
  )
  const truncated = new Set(
    replicas.filter((it) => it.isReady).map((it) => `${it.topic.name} ${it.topic.version} ${it.partition} ${it.broker}`),
  )
  const problems: LinkProblem[] = []
  const ready: LinkTopic[] = []
  for (const topic of topics) {
    const { name, mirror } = topic
    const pending = (context.view.image.topics.byName(name)?.partitions ?? []).flatMap(
      (it) => it?.replicas.filter((broker) => !truncated.has(`${name} ${mirror.version} ${it.partition} ${broker}`)) ?? [],
    )
    if (pending.length === 0) ready.push(topic)
    else problems.push({ topic: name, problem: 'waiting', detail: `The truncation waits for broker ${[...new Set(pending)].join(', ')}.` })
  }
  if (ready.length === 0) return problems
  await locally(lowerGroupOffsets({ ...round, topics: ready }))
  return [
    ...problems,
    ...(await sendUpdates(
      context,
      link.name,
      ready.map((it) => updateOf(it.name, it.mirror, 'truncated')),
    )),
  ]
}

/** An offset above the truncation would skip the source's records there. */
async function lowerGroupOffsets({ context, link, topics }: Round): Promise<void> {
  const { offsets, error } = await readGroupOffsets(context.local, topics, { selects: () => true })
  if (error !== null) throw error
  const ends = new Map(topics.map((it) => [it.name, it.mirror.truncateTo]))
  const lowered = offsets.flatMap((it) => {
    const offset = ends.get(it.topic)?.[it.partition] ?? Infinity
    return offset < it.offset ? [{ ...it, offset }] : []
  })
  for (const group of await commitGroupOffsets(context, topics, lowered)) {
    const message = `Group ${JSON.stringify(group)} has members, so link ${link.name} cannot lower its offsets to the truncation. Stop the members and reset the offsets, or the group may skip records`
    context.ports.log.write('warn', 'mirror-group-skipped', message, { link: link.name, group })
  }
}
