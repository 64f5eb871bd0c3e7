// Links and mirror topics, with their lag.
import * as v from 'valibot'
import { isNotice } from '../../../metadata/mirrors.ts'
import { problemKinds } from '../../health/problem.ts'
import { type MirrorHealth, mirrorWarnings } from '../../health/mirror-findings.ts'
import { describeMirrors } from '../../mirrors/describe-mirrors.ts'
import type { Caller } from '../access/caller.ts'
import { commandLine, withOperand } from './command.ts'
import { described, route, type Shape } from './route.ts'

const strings = v.array(v.string())
const lag = {
  lagRecords: described(v.nullable(v.number()), 'At the last contact with the source. Null if unknown.'),
  lagMs: described(v.nullable(v.number()), 'The age of the oldest record that may be missing. Null if unknown.'),
}

const link = v.object({
  name: v.string(),
  state: v.string(),
  bootstrapServers: strings,
  sourceClusterId: v.string(),
  topics: strings,
  excludedTopics: strings,
  groups: strings,
  syncsAcls: v.boolean(),
  keepsDeletedRecords: described(v.boolean(), "The mirrors do not follow the source's log start offsets."),
  problems: described(
    v.array(v.object({ topic: v.string(), group: v.string(), problem: v.string(), detail: v.string() })),
    'Everything that the link skips or cannot copy. The topic and the group are empty for a problem of the whole link.',
  ),
  bytesPerSecond: described(v.number(), 'The throttle of each broker; 0 means no limit.'),
  contactAgeMs: described(v.nullable(v.number()), 'The time since the source last responded.'),
  offsetsAgeMs: described(v.nullable(v.number()), 'The time since group offsets were last copied.'),
  ...lag,
  commands: v.object({ promote: v.string(), redirect: v.string(), failover: v.string() }),
})

const topic = v.object({
  name: v.string(),
  link: described(v.string(), 'Empty for a fenced topic that was never a mirror.'),
  state: v.string(),
  problem: v.nullable(v.string()),
  partitions: v.number(),
  missedOffsets: described(v.number(), 'The size of the latest gaps: offsets that the source deleted before they were copied.'),
  ...lag,
})

const mirrors = v.object({
  exampleCommand: v.pipe(v.string(), v.description('Shows how to create a link on this cluster.')),
  links: v.array(link),
  topics: described(v.array(topic), 'Only those that the user may describe.'),
  warnings: v.array(v.object({ kind: v.picklist(problemKinds), message: v.string() })),
  unavailableBrokers: v.array(v.number()),
})
export type Mirrors = Shape<typeof mirrors>

export const mirrorsRoute = route({
  id: 'listMirrors',
  method: 'GET',
  path: '/mirrors',
  summary: 'List the links and mirror topics, with their lag and problems',
  response: mirrors,
  async handle(context) {
    const visible = visibleMirrors(await describeMirrors(context.admin), context.caller)
    const command = (verb: string, name: string, ...flags: string[]): string =>
      commandLine(context, ['mirror', verb, ...flags, ...withOperand(name)])
    const problems = Map.groupBy(
      visible.links.flatMap((it) => it.problems).sort((a, b) => Number(isNotice(a.problem)) - Number(isNotice(b.problem))),
      (it) => it.topic,
    )
    // Parsing drops the fields that the schema does not name.
    return v.parse(mirrors, {
      exampleCommand: commandLine(context, ['mirror', 'create', 'east', '--from', 'east1:9092', '--topics', 'orders.*']),
      links: visible.links.map((it) => ({
        ...it,
        commands: {
          promote: command('promote', it.name),
          redirect: command('promote', it.name, '--redirect'),
          failover: command('failover', it.name),
        },
      })),
      topics: visible.topics.map((it) => ({
        ...it,
        problem: it.problem || (problems.get(it.name)?.[0]?.problem ?? null),
        partitions: it.partitions.length,
        missedOffsets: it.gaps.reduce((sum, { from, to }) => sum + to - from, 0),
      })),
      warnings: mirrorWarnings(visible),
      unavailableBrokers: visible.unavailableBrokers,
    } satisfies Mirrors)
  },
})

/** Omits the topics and groups that the caller may not describe, and their problems. */
export function visibleMirrors<T extends MirrorHealth>(all: T, caller: Pick<Caller, 'may'>): T {
  const isVisible = (name: string, type: 'Topic' | 'Group' = 'Topic'): boolean => name === '' || caller.may('DESCRIBE', type, name)
  return {
    ...all,
    links: all.links.map((it) => ({
      ...it,
      problems: it.problems.filter((problem) => isVisible(problem.topic) && isVisible(problem.group, 'Group')),
    })),
    topics: all.topics.filter((it) => isVisible(it.name)),
  }
}
