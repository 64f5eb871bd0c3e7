import { type Command, InvalidArgumentError, Option } from 'commander'
import { int32Max, ranges } from '../../client/arguments/values.ts'
import { integerParser, listOption, parseDurationOrZero, parseRate, parseTime } from '../option-parsers.ts'
import type { CreateFlags, ListFlags, PruneFlags, VerifyFlags } from './backup-actions.ts'
import type { BackupRestoreFlags } from './backup-restore.ts'
import { clusterCommand, dryRunOption, outputOption, type Run, yesOption } from './command.ts'
import { withRestoreOptions } from './restore.ts'

const actions = () => import('./backup-actions.ts')

export function addBackupCommands(program: Command, run: Run): void {
  const backup = program.command('backup').description('back up a running cluster to a directory or bucket, and restore it')
  const withoutCluster = (name: string, description: string): Command =>
    withLocation(backup.command(name).description(description), '--from').addOption(outputOption())

  withLocation(clusterCommand(backup, 'create', 'back up the cluster; a later run copies only what is new'), '--to')
    .argument('[topic...]', 'names or patterns of the topics (default: all, with users, ACLs and quotas)')
    .option(
      '--max-age <duration>',
      'health and the alert warn if no backup follows within this time (default: as before, or 26h)',
      parseMaxAge,
    )
    .option('--location-name <name>', "the cluster's name for the location (default: its URL)", parseLocationName)
    .option('--new-location', "go on although the location lacks the cluster's last backup")
    .addOption(listOption('--exclude <topic>', 'leave out a topic, by name or pattern, but keep users, ACLs and quotas (repeatable)'))
    .addOption(listOption('--trimmed <topic>', 'an application deletes the records of these topics, so that is no drop (repeatable)'))
    .option('--throttle <rate>', 'limit of the bytes read per second, such as 50MB', parseRate)
    .option('--full', 'copy all records again, and reuse no object of an earlier backup')
    .addOption(passphraseOption('encrypts the backup'))
    .addOption(new Option('--encrypt', 'fail without a passphrase').hideHelp())
    .option('--no-encrypt', 'encrypt only the users, and store all else readable, even with a passphrase or in an encrypted location')
    .option('--new-passphrase', 'accept a passphrase that does not open the previous backup')
    .option('--old-passphrase-file <file>', 'with --new-passphrase: keep the key and avoid a full copy; revokes nothing')
    .option('--accept-losses', 'count this backup as good although it lacks topics or settings of the last good one')
    .option('--wait-for-run <duration>', 'longest wait for a backup that is in progress (default: 30m)', parseDurationOrZero)
    .option('--allow-omissions', 'exit with 0 instead of 3 if the backup lacks something that could not be read')
    .addOption(dryRunOption())
    .action((topics: string[], flags: CreateFlags, command: Command) =>
      run(command, async (it) => (await actions()).create(it, topics, flags)),
    )

  withLocation(
    withRestoreOptions(
      clusterCommand(backup, 'restore', 'restore a backup, and overwrite nothing; repeat the command after an interruption'),
    ),
    '--from',
  )
    .argument('[topic...]', 'names or patterns of the topics (default: all, with users, ACLs and quotas)')
    .addOption(
      new Option('--at <time>', 'use the last backup before a time such as 2026-01-31T12:00:00Z, or an age such as 2h')
        .argParser(parseTime)
        .conflicts('id'),
    )
    .option('--id <backup>', 'use this backup (default: the newest good one)')
    .option('--rename <old=new>', 'restore a topic under another name (repeatable)', parseRenames)
    .option(
      '-r, --replication-factor <n>',
      'replicas of each partition (default: as before, at most one per broker)',
      integerParser(...ranges.replicationFactor),
    )
    .addOption(listOption('-c, --config <name=value>', 'override a topic property (repeatable)'))
    .addOption(passphraseOption('decrypts the backup'))
    .addOption(listOption('--exclude <topic>', 'leave out the topics with this name or pattern (repeatable)'))
    .option('--skip-damaged', 'leave out the offsets of damaged objects, name them, and exit with 3; reads the backup twice')
    .option('--skip-users', 'restore no users, and need no passphrase unless the records are encrypted')
    .option('--skip-schemas', 'restore no schemas')
    .option('--skip-acls', 'restore no ACLs')
    .addOption(dryRunOption())
    .addOption(yesOption())
    .action((topics: string[], flags: BackupRestoreFlags, command: Command) =>
      run(command, async (it) => (await import('./backup-restore.ts')).restore(it, topics, flags)),
    )

  withoutCluster('list', 'list the backups, the oldest first')
    .argument('[topic]', 'a name or pattern: list each topic that has had this name, with its backups')
    .addOption(passphraseOption('shows the names in encrypted backups; a topic needs it'))
    .action((topic: string | undefined, flags: ListFlags, command: Command) =>
      run(command, async (it) => (topic === undefined ? (await actions()).list(it, flags) : (await actions()).listTopic(it, topic, flags))),
    )

  withoutCluster('verify', 'read the backups, and name each missing or damaged object')
    .argument('[id...]', 'ids of the backups (default: all)')
    .addOption(passphraseOption('decrypts and authenticates manifests, and must open the newest backup, or those named'))
    .option(
      '--sample <percent>',
      'read only this share of the objects, chosen at random, and check that the others exist',
      integerParser(1, 100),
    )
    .action((ids: string[], flags: VerifyFlags, command: Command) => run(command, async (it) => (await actions()).verify(it, ids, flags)))

  withoutCluster('prune', 'delete old backups, and the objects that no remaining backup needs')
    .argument('[id...]', 'ids of the backups or unfinished runs to delete')
    .option('--keep-last <n>', 'keep this many of the newest backups', integerParser(1, int32Max))
    .option('--keep-within <duration>', 'keep the backups of this period, such as 30d', parseRetention)
    .option('--keep-daily <n>', 'keep the last backup of each of this many days, in UTC', integerParser(1, int32Max))
    .option('--keep-monthly <n>', 'keep the last backup of each of this many months', integerParser(1, int32Max))
    .addOption(passphraseOption('shows the names in encrypted backups'))
    .addOption(dryRunOption())
    .addOption(yesOption())
    .action((ids: string[], flags: PruneFlags, command: Command) => run(command, async (it) => (await actions()).prune(it, ids, flags)))

  clusterCommand(backup, 'forget', 'stop watching the age of the backups at a location; deletes no backup')
    .argument('<location>', 'its path, URL or name')
    .option('--selection <topics>', 'only the backups of these topics, as health names them')
    .action((location: string, flags: { selection?: string }, command: Command) =>
      run(command, async (it) => (await actions()).forget(it, location, flags.selection)),
    )
}

function parseMaxAge(text: string): number {
  const ageMs = parseDurationOrZero(text)
  if (/\d$/.test(text) || ageMs === 0) throw new InvalidArgumentError('Expected a duration with a unit, such as 90m, 3h or 8d.')
  return ageMs
}

function parseLocationName(text: string): string {
  if (!/^[\w.-]+$/.test(text)) throw new InvalidArgumentError('Expected letters, digits and . _ -, as in offsite.')
  return text
}

function withLocation(command: Command, flag: '--from' | '--to'): Command {
  return command
    .requiredOption(`${flag} <location>`, 'a directory, or s3://bucket/prefix')
    .option('--store-config <file>', "properties file with the odradek.remote.storage.* settings for S3, such as a broker's")
}

function passphraseOption(use: string): Option {
  return new Option('--passphrase-file <file>', `file with the passphrase that ${use} (default: ODRADEK_BACKUP_PASSPHRASE)`)
}

/** Elsewhere a bare number is milliseconds, and `m` is minutes. Taken for days or months, they would delete almost all backups. */
function parseRetention(text: string): number {
  if (/^[^a-z]*m?$/i.test(text)) throw new InvalidArgumentError('Expected hours, days or weeks, such as 12h, 30d or 8w.')
  return parseDurationOrZero(text)
}

function parseRenames(text: string, before: ReadonlyMap<string, string> = new Map()): ReadonlyMap<string, string> {
  const [, from, to] = /^([\w.-]+)=([\w.-]+)$/.exec(text) ?? []
  if (from === undefined || to === undefined) throw new InvalidArgumentError('Expected two topic names, as in orders=orders-restored.')
  if (before.has(from)) throw new InvalidArgumentError(`Topic ${from} is renamed twice.`)
  return new Map([...before, [from, to]])
}
