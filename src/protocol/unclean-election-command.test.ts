import assert from 'node:assert/strict'
import { test } from 'node:test'
import { uncleanElectionCommand } from './unclean-election-command.ts'

test('the command names the partition, the common topic, or neither', () => {
  const command = 'odradek cluster leader elect --unclean'
  assert.equal(uncleanElectionCommand(['orders-2-10']), `${command} --topic orders-2 --partition 10`)
  assert.equal(uncleanElectionCommand(['orders-0', 'orders-1']), `${command} --topic orders`)
  assert.equal(uncleanElectionCommand(['orders-0', '__consumer_offsets-1']), command)
})
