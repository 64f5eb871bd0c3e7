import { printable } from '../base/log-text.ts'
import { findZooKeeperLogin, type ZooKeeperLogin } from '../config/zookeeper-login.ts'
import { checkOneBrokerForMigration } from '../node/brokers/directories.ts'
import { exitCodes, StartProblem } from '../node/exit-codes.ts'
import { failureOf } from '../node/failures.ts'
import { jaasFileOf } from '../node/jaas-file.ts'
import { escapeMessage, logLinesFromEnvironment } from '../node/system/log-lines.ts'
import { fromZooKeeper, type MigrationOptions } from '../node/migration/from-zookeeper.ts'
import { toZooKeeper } from '../node/migration/to-zookeeper.ts'
import { type SystemPorts, systemPorts } from '../node/system/ports.ts'
import { loadServerConfig } from '../node/server-properties.ts'
import { readUserText } from '../node/user-files.ts'

export interface MigrateFlags {
  readonly config: string
  readonly zookeeper: string
  readonly digestFile?: string
  /** Only for `to-zookeeper`. */
  readonly setAcl?: boolean
  readonly check: boolean
}

export interface FromZooKeeperFlags extends MigrateFlags {
  readonly acceptUnenforced: boolean
}

export function migrateFromZooKeeper(flags: FromZooKeeperFlags): Promise<void> {
  return migrate(flags, (ports, options) => fromZooKeeper(ports, { ...options, acceptUnenforced: flags.acceptUnenforced }, print))
}

export function migrateToZooKeeper(flags: MigrateFlags): Promise<void> {
  return migrate(flags, (ports, options) => toZooKeeper(ports, options, print))
}

function print(line: string): void {
  process.stdout.write(`${printable(line)}\n`)
}

/** On failure, prints the error and exits with its status. */
async function migrate(flags: MigrateFlags, work: (ports: SystemPorts, options: MigrationOptions) => Promise<void>): Promise<void> {
  const log = logLinesFromEnvironment()
  try {
    const digest = flags.digestFile === undefined ? null : digestIn(flags.digestFile)
    const ensemble = { connect: flags.zookeeper, digest, sasl: saslLogin(flags) }
    const ports = systemPorts(log)
    const config = loadServerConfig(flags.config, [], log, [], jaasFileOf(process.env))
    checkOneBrokerForMigration(ports.disk, config)
    await work(ports, { config, ensemble, check: flags.check })
  } catch (error) {
    const { exitCode, message } = failureOf(error)
    process.stderr.write(`${escapeMessage('error', message)}\n`)
    process.exit(exitCode)
  }
}

function saslLogin({ setAcl, digestFile }: MigrateFlags): ZooKeeperLogin | undefined {
  const found = findZooKeeperLogin(jaasFileOf(process.env), setAcl === true)
  if ('login' in found) {
    if (setAcl === false && digestFile === undefined) print('Without --set-acl, every ZooKeeper client can read and change the new znodes.')
    return found.login
  }
  if (setAcl === true) throw new StartProblem(exitCodes.usage, `--set-acl needs a SASL login, but ${found.problem}.`)
  if (!found.isAbsent) print(`Connecting to ZooKeeper without SASL, because ${found.problem}.`)
  return undefined
}

function digestIn(path: string): string {
  return readUserText(path, '--digest-file').trim()
}
