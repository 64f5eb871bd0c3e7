import { type Command, Option } from 'commander'
import { ranges } from '../../client/arguments/values.ts'
import { jobStates } from '../../protocol/queues/job-ranges.ts'
import { integerParser, parseDurationOrZero, parseQueueRateLimit } from '../option-parsers.ts'
import { allowLossOption, clusterCommand, dryRunOption, type Run, withDecodeOptions, yesOption } from './command.ts'
import type { CreateFlags, DryRunFlags } from './queue-actions.ts'
import type { ChangeFlags, DeadFlags } from './queue-dead.ts'
import type { JobsFlags } from './queue-jobs.ts'

const actions = () => import('./queue-actions.ts')
const deadJobs = () => import('./queue-dead.ts')
const matchHelp = 'only the jobs whose error message, key or value contains this text, as stored or decoded'
const control = () => import('./queue-control.ts')

export function addQueueCommands(program: Command, run: Run): void {
  const queue = program
    .command('queue')
    .description('create, list, describe, pause, purge and delete work queues, and retry their dead jobs')

  clusterCommand(queue, 'create', 'create a topic, a share group and a dead-letter topic; safe to repeat')
    .argument('<name>', 'name of the new queue, and of its topic and group')
    .option('--attempts <n>', 'deliveries of a job before it is dead (default: 10)', integerParser(...ranges.attempts))
    .option('--backoff <duration>', 'pause before the second attempt, which doubles with each one (default: 30s)', parseDurationOrZero)
    .option('--max-backoff <duration>', 'longest pause between two attempts (default: 15m)', parseDurationOrZero)
    .option(
      '--rate-limit <n/period>',
      'most jobs that all workers together get in any period, such as 10/1m (default: none)',
      parseQueueRateLimit,
    )
    .option('--lock-duration <duration>', 'time after which the job of a silent worker goes to another one', parseDurationOrZero)
    .option('--keep-finished <duration>', 'age at which finished jobs are deleted (default: 1d)', parseDurationOrZero)
    .option('--job-delays', 'create the timer topic now instead of on first use')
    .option('-p, --partitions <n>', "number of partitions (default: the brokers' num.partitions)", integerParser(...ranges.partitionCount))
    .option(
      '-r, --replication-factor <n>',
      "replicas of each partition (default: the brokers' default.replication.factor)",
      integerParser(...ranges.replicationFactor),
    )
    .addOption(dryRunOption())
    .action((name: string, flags: CreateFlags, command: Command) => run(command, async (it) => (await actions()).create(it, name, flags)))

  clusterCommand(queue, 'list', 'list the queues with their counts', ['table', 'json', 'name']).action(
    (_flags: unknown, command: Command) => run(command, async (it) => (await actions()).list(it)),
  )

  clusterCommand(queue, 'describe', "count a queue's jobs by state and outcome, and show its recent errors and settings")
    .argument('<queue>', 'name of the queue')
    .action((name: string, _flags: unknown, command: Command) => run(command, async (it) => (await actions()).describe(it, name)))

  const jobs = clusterCommand(queue, 'jobs', 'list the waiting, delayed, running, retrying or dead jobs')
    .argument('<queue>', 'name of the queue')
    .addOption(new Option('--state <state>', 'state of the jobs').choices(jobStates).default('waiting'))
    .option('--match <text>', matchHelp)
    .option('--limit <n>', 'jobs on a page (default: 100)', integerParser(1, Number.MAX_SAFE_INTEGER))
    .option('--cursor <cursor>', 'continue where the previous page ended')
    .action((name: string, flags: JobsFlags, command: Command) =>
      run(command, async (it) => (await import('./queue-jobs.ts')).list(it, name, flags)),
    )

  const dead = clusterCommand(queue, 'dead', 'list the dead jobs with their errors', ['table', 'json', 'name'])
    .argument('<queue>', 'name of the queue')
    .argument('[ids...]', 'show these jobs in full, with their stacks')
    .option('--match <text>', matchHelp)
    .option('--limit <n>', 'jobs on a page (default: 100)', integerParser(1, Number.MAX_SAFE_INTEGER))
    .option('--cursor <cursor>', 'continue where the previous page ended')
    .action((name: string, ids: string[], flags: DeadFlags, command: Command) =>
      run(command, async (it) => (await deadJobs()).list(it, name, ids, flags)),
    )

  const retry = clusterCommand(queue, 'retry', 'send dead jobs to the queue again; safe to interrupt and to repeat')
    .argument('<queue>', 'name of the queue')
    .argument('[ids...]', 'ids from "queue dead" (default: all dead jobs)')
    .option('--match <text>', matchHelp)
    .addOption(dryRunOption())
    .action((name: string, ids: string[], flags: ChangeFlags, command: Command) =>
      run(command, async (it) => (await deadJobs()).retry(it, name, ids, flags)),
    )

  const discard = clusterCommand(queue, 'discard', 'delete dead jobs; asks first')
    .argument('<queue>', 'name of the queue')
    .argument('[ids...]', 'ids from "queue dead"')
    .option('--match <text>', matchHelp)
    .option('--all', 'all dead jobs')
    .option('--compact', 'delete the records of all discarded and retried jobs, by writing the other dead letters again')
    .addOption(dryRunOption())
    .addOption(allowLossOption())
    .addOption(yesOption())
    .action((name: string, ids: string[], flags: ChangeFlags, command: Command) =>
      run(command, async (it) => (await deadJobs()).discard(it, name, ids, flags)),
    )

  for (const it of [jobs, dead, retry, discard]) withDecodeOptions(it)

  clusterCommand(queue, 'retry-now', 'run the jobs that wait in a back-off now; each uses its next attempt')
    .argument('<queue>', 'name of the queue')
    .addOption(dryRunOption())
    .action((name: string, flags: DryRunFlags, command: Command) =>
      run(command, async (it) => (await control()).runRetrying(it, name, flags)),
    )

  clusterCommand(queue, 'pause', 'stop the delivery of jobs to all workers; sending and running jobs continue')
    .argument('<queue>', 'name of the queue')
    .action((name: string, _flags: unknown, command: Command) => run(command, async (it) => (await control()).pause(it, name)))

  clusterCommand(queue, 'resume', 'deliver the jobs of a paused queue again')
    .argument('<queue>', 'name of the queue')
    .action((name: string, _flags: unknown, command: Command) => run(command, async (it) => (await control()).resume(it, name)))

  clusterCommand(queue, 'purge', 'delete all waiting and delayed jobs, but no dead ones; asks first')
    .argument('<queue>', 'name of the queue')
    .addOption(dryRunOption())
    .addOption(allowLossOption())
    .addOption(yesOption())
    .action((name: string, flags: DryRunFlags, command: Command) => run(command, async (it) => (await control()).purge(it, name, flags)))

  clusterCommand(queue, 'delete', 'delete a queue that has no workers, with all its jobs; asks first')
    .argument('<queue>', 'name of the queue')
    .addOption(dryRunOption())
    .addOption(allowLossOption())
    .addOption(yesOption())
    .action((name: string, flags: DryRunFlags, command: Command) => run(command, async (it) => (await actions()).remove(it, name, flags)))
}
