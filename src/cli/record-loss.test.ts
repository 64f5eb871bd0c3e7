// A new command or changing route fails here until it is listed. One that can destroy records must count them (decision 0162).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Command } from 'commander'
import { recordLoss } from '../admin/http/api/record-loss.ts'
import { apiRoutes } from '../admin/http/api/routes.ts'
import { allowLossFlag } from '../admin/loss/consent.ts'
import { allowLossOption } from './cluster/command.ts'
import { createProgram } from './program.ts'

const list = (text: string): string[] => text.split(',').map((it) => it.trim())

/** They call `confirmLoss`. */
const destructiveCommands = list(`apply, deploy run, deploy rollback, dev, topic alter, topic delete, topic delete-records, topic restore,
  config set, config delete, cluster transaction abort, cluster leader elect, mirror update, mirror resume, mirror failback,
  cluster set-aside discard, tiering discard, node join, kubernetes apply, queue purge, queue discard, queue delete`)
/** They cannot count records, so they print their own plans, and check the names with `checkSubjects` or `decideConsent`. */
const namingCommands = list('recover quorum, recover metadata, mirror failover, mirror promote, deploy uninstall')
/** They skip missing records only if --allow-loss names the loss. */
const skippingCommands = list('tiering restore, storage replay-journal')
/** They ask before they take something over, and lose no records. */
const takingCommands = list('tiering take-over, recover directory')
const otherCommands = list(`server, produce, consume, health, doctor, completion, complete, topic create,
  topic list, topic describe, schema list, schema show, schema sample, schema register, schema check, schema delete,
  schema compatibility, schema mode, schema import, group list, group describe, group reset, group delete, config describe,
  config check, acl list, acl create, acl delete, queue create, queue list, queue describe, queue pause, queue resume,
  queue jobs, queue dead, queue retry, queue retry-now, user list, user create, user delete, cluster connection list, quota list,
  quota set, quota delete, cluster transaction list, cluster transaction describe, cluster transaction producers,
  cluster transaction find-hanging, cluster leader list, cluster feature list, cluster feature upgrade, cluster feature downgrade,
  node list, node drain, node undrain, node wait-in-sync, node log-dirs, node move-replicas, node remove, node readmit, export,
  tls status, tls renew, kubernetes create-topic, kubernetes guard, kubernetes rack, kubernetes secrets, kubernetes wait,
  rebalance plan, rebalance apply, rebalance status, rebalance cancel, cluster quorum status, cluster quorum add, cluster quorum remove,
  cluster quorum unregister, mirror create, mirror list, mirror describe, mirror pause, mirror unfence, mirror delete,
  cluster set-aside list, cluster set-aside recover, backup create, backup restore, backup list, backup verify, backup prune,
  backup forget, deploy init, deploy history, node install, storage random-uuid, storage format, storage dump,
  storage version-mapping, storage feature-dependencies, storage downgrade, storage info, migrate check,
  migrate from-zookeeper, migrate to-zookeeper`)

const otherRoutes = list(`applyPlan, cancelReassignments, controlDevLoad, controlDevNode, copyRecord, createAcls, createPartitions,
  createQueue, createTopic, deleteAcl, deleteGroup, deleteUser, drainBroker, holdBroker, produceRecord, removeLeftoverThrottle, resetGroupOffsets,
  deleteGroupOffsets, pauseQueue, restoreLeaders, resumeQueue, retryNow, retryQueue, setPassword, setReassignmentThrottle, undrainBroker`)

function leavesOf(command: Command, path: readonly string[] = []): [string, Command][] {
  if (command.commands.length === 0) return [[path.join(' '), command]]
  return command.commands.flatMap((it) => leavesOf(it, [...path, it.name()]))
}

function hasLoss(schema: unknown): boolean {
  return (
    schema instanceof Object &&
    'entries' in schema &&
    schema.entries instanceof Object &&
    'loss' in schema.entries &&
    schema.entries.loss === recordLoss
  )
}

test('every command is classified, and a destructive one takes --yes', () => {
  const commands = new Map(leavesOf(createProgram('')))
  const listed = [...destructiveCommands, ...namingCommands, ...skippingCommands, ...takingCommands, ...otherCommands]
  assert.deepEqual([...commands.keys()].sort(), listed.sort(), 'List a new command here. If it destroys records, it must call confirmLoss.')
  for (const name of [...destructiveCommands, ...namingCommands, ...takingCommands])
    assert.ok(
      commands.get(name)?.options.some((it) => it.long === '--yes'),
      name,
    )
})

test('exactly the commands that can lose records take --allow-loss with names, and none shows another spelling', () => {
  const commands = new Map(leavesOf(createProgram('')))
  const losing = [...destructiveCommands, ...namingCommands, ...skippingCommands]
  for (const [name, { options }] of commands) {
    const shown = options.filter((it) => !it.hidden && it.long?.endsWith('-loss')).map((it) => it.flags)
    assert.deepEqual(shown, losing.includes(name) ? ['--allow-loss <name,…>'] : [], name)
  }
})

test('the printed flag is accepted, also for a topic whose name looks like an option', () => {
  for (const names of [['a', 'incomplete:b'], ['--dry-run', 'a'], ['-y']]) {
    const command = new Command().exitOverride().addOption(allowLossOption())
    assert.deepEqual(command.parse([allowLossFlag(names)], { from: 'user' }).opts(), { allowLoss: names })
  }
})

test('every changing route has the count in its preview and response, or is listed as harmless', () => {
  const uncounted = apiRoutes.filter((it) => it.impact !== undefined && !(hasLoss(it.impact) && hasLoss(it.response)))
  assert.deepEqual(uncounted.map((it) => it.id).sort(), otherRoutes.sort())
})
