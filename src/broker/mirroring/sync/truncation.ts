import { readReplicas } from './cluster-state.ts'
import { type LinkTopic, sendUpdates, updateOf } from './link-topics.ts'
import { locally, type LinkProblem } from './problems.ts'
import { rewindGroups } from './rewind-groups.ts'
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
  await locally(rewindGroups({ ...round, topics: ready }))
  return [
    ...problems,
    ...(await sendUpdates(
      context,
      link.name,
      ready.map((it) => ({ ...updateOf(it.name, it.mirror, 'truncated'), intactAt: Math.floor(context.ports.clock.wall()) })),
    )),
  ]
}
