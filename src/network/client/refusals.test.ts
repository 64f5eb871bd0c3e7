import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../protocol/errors.ts'
import { brokerError } from './admin-error.ts'

for (const [code, message, reason, configKeys] of [
  ['INVALID_CONFIG', 'Unknown topic config name: a.b-c', 'unknown-config', ['a.b-c']],
  ['INVALID_CONFIG', 'Unknown group config name: a.b.', 'unknown-config', ['a.b']],
  ['INVALID_CONFIG', 'Cannot set a.b: broker 2 runs Kafka.', 'config-needs-upgrade', ['a.b']],
  ['INVALID_CONFIG', 'share.a must be at most group.share.a.', undefined, ['share.a', 'group.share.a']],
  ['POLICY_VIOLATION', 'Run "odradek config set --cluster a.b=false".', undefined, ['a.b']],
  ['INVALID_REQUEST', 'Unknown topic config name: a.b', undefined, []],
  ['GROUP_ID_NOT_FOUND', 'Cannot upgrade classic group g to consumer group because online upgrade is disabled.', 'classic-group', []],
  ['GROUP_ID_NOT_FOUND', 'Group g not found.', 'missing-group', []],
  ['GROUP_ID_NOT_FOUND', 'Group g is not a consumer group.', undefined, []],
  ['INVALID_RECORD_STATE', 'The group does not allow renewing acquisition locks.', 'renewal-disabled', []],
  ['INVALID_RECORD_STATE', null, undefined, []],
] as const)
  test(`${code} with "${message}" has the reason ${reason}, whatever the topic's name`, () => {
    const error = brokerError(ErrorCode[code], 'use topic billing.renewals', message)
    assert.deepEqual([error.reason, error.configKeys], [reason, configKeys])
  })
