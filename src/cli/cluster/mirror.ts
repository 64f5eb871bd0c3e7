import { type Command, Option } from 'commander'
import { addressOf } from '../../base/address.ts'
import { listOption, parseDuration, parseRate } from '../option-parsers.ts'
import { allowLossOption, clusterCommand, dryRunOption, parseEndpoints, type Run, yesOption } from './command.ts'
import type { MirrorFlags } from './mirror-actions.ts'

const actions = () => import('./mirror-actions.ts')

const fromOption = () =>
  new Option('--from <host:port,…>', 'brokers of the source cluster').argParser((text) => parseEndpoints(text).map(addressOf))
const topicsOption = (more = '') => listOption('--topics <regex>', `mirror the topics whose whole name matches; repeatable${more}`)
const topicOption = () => listOption('--topic <topic>', 'only this topic of the link; repeatable')
const waitOption = () =>
  new Option('--wait <duration>', 'fail if a step waits longer; by default there is no limit').argParser(parseDuration)
const truncationOptions = () => [
  new Option('--discard', 'delete the diverging records without copying them'),
  dryRunOption(),
  waitOption(),
  allowLossOption(),
  yesOption(),
]

function settingOptions(): Option[] {
  return [
    listOption('--exclude-topics <regex>', "skip the matching topics; repeatable; '' for none"),
    listOption('--groups <regex>', "copy the offsets of only the matching groups; repeatable; '' for none"),
    new Option('--acls', 'copy the ACLs of the topics and groups'),
    new Option('--keep-deleted-records', "ignore the source's start offsets, and delete records only by retention"),
    new Option('--throttle <rate>', 'limit each broker to this many bytes per second, such as 10MB; 0 for no limit').argParser((text) =>
      text === '0' ? 0 : parseRate(text),
    ),
    new Option(
      '--credentials <name>',
      'use the TLS and SASL settings of <name>.properties in odradek.mirror.credentials.dir on the brokers',
    ),
  ]
}

type LinkAction = 'create' | 'update' | 'describe' | 'pause' | 'resume' | 'promote' | 'failover' | 'failback' | 'delete'

export function addMirrorCommands(program: Command, run: Run): void {
  const mirror = program.command('mirror').description('copy topics from another cluster with the same offsets, and switch between sites')
  const linkCommand = (action: LinkAction, description: string, options: readonly Option[]): void => {
    const added = clusterCommand(mirror, action, description)
      .argument('<link>', 'name of the link, usually that of the source site')
      .action((name: string, flags: MirrorFlags, command: Command) =>
        run(command, async (context) => (await actions())[action === 'delete' ? 'remove' : action](context, name, flags)),
      )
    for (const option of options) added.addOption(option)
  }

  linkCommand('create', 'start mirroring from a source cluster', [
    fromOption().makeOptionMandatory(),
    topicsOption().makeOptionMandatory(),
    ...settingOptions(),
  ])
  linkCommand('update', 'replace the given settings of a link', [
    fromOption(),
    topicsOption(),
    ...settingOptions(),
    new Option('--no-acls', 'stop copying ACLs'),
    new Option('--no-keep-deleted-records', 'delete the records that the source has deleted, now and in future'),
    allowLossOption(),
    yesOption(),
  ])
  clusterCommand(mirror, 'list', 'show each link with its state and lag').action((_flags: unknown, command: Command) =>
    run(command, async (context) => (await actions()).list(context)),
  )
  linkCommand('describe', "show a link's settings, and the state, lag and problems of its topics", [
    topicOption(),
    new Option('--partitions', 'show each partition'),
  ])
  linkCommand('pause', 'stop copying; the topics stay read-only', [topicOption()])
  linkCommand('resume', 'continue after a pause, retry failed topics, or cancel a promotion', [
    topicOption(),
    new Option('--truncate', 'only for failed topics: set aside the records that the source lacks, and follow it again'),
    ...truncationOptions(),
  ])
  linkCommand('promote', 'check for losses, and switch to this cluster; the source topics become read-only', [
    topicOption(),
    new Option('--source-stopped', "confirm that the source's producers are stopped; required for Apache Kafka"),
    new Option('--redirect', 'have the source send its running clients to this cluster').conflicts(['topic', 'sourceStopped']),
    allowLossOption('switch despite the losses that the check names, such as incomplete:orders or skipped:groups'),
    new Option('--max-pause <duration>', 'cancel if writes stop for longer (default: 10s, plus 2ms per partition)')
      .argParser(parseDuration)
      .conflicts('sourceStopped'),
    dryRunOption(),
    waitOption(),
    yesOption(),
  ])
  linkCommand('failover', 'switch to this cluster without the source, and report the possible loss', [
    topicOption(),
    new Option('--fence-source', "make the source's topics read-only as soon as it is reachable (default)").conflicts('topic'),
    new Option('--no-fence-source', 'leave the source writable, as in a drill'),
    allowLossOption('stop if any other topic may lack records; write each as incomplete:TOPIC'),
    waitOption(),
    yesOption(),
  ])
  linkCommand('failback', 'on the old source: set aside the diverging records, and mirror the new source', [
    fromOption().makeOptionMandatory(),
    topicsOption(' (default: the switched topics)'),
    ...settingOptions(),
    ...truncationOptions(),
  ])
  clusterCommand(mirror, 'unfence', 'on a source: accept writes again after an abandoned promotion or failback')
    .argument('[topic...]', 'default: all fenced topics, and the end of a redirect of clients')
    .addOption(yesOption())
    .action((topics: string[], _flags: unknown, command: Command) =>
      run(command, async (context) => (await actions()).unfence(context, topics)),
    )
  linkCommand('delete', 'delete a link whose topics are switched or deleted; no records are deleted', [yesOption()])
}
