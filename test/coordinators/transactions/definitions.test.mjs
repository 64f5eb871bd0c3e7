// @tier integration
import { join } from 'node:path'
import { test } from 'node:test'
import { jarsDirectory, kafkaVersion, without } from '../../rig/peers.mjs'
import { assertMatchesDefinition, definitions } from '../../protocol/record-definitions.mjs'
import { load } from '../../protocol/schemas.mjs'

test("the __transaction_state record schemas match Kafka's definitions", { skip: without('java') }, async () => {
  const { transactionLogKey, transactionLogValue } = await load('coordinators', 'transactions', 'records.js')
  const theirs = definitions(join(jarsDirectory(), `kafka-transaction-coordinator-${kafkaVersion}.jar`))
  assertMatchesDefinition(theirs, transactionLogKey, 'coordinator-key')
  assertMatchesDefinition(theirs, transactionLogValue, 'coordinator-value')
})
