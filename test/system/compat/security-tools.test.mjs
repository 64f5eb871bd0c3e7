// @tier integration
// @needs little-cpu
// Manages ACLs, SCRAM users and quotas with Kafka's unmodified tools, through a broker and through a controller.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { startCluster, underTest, until } from '../../rig/cluster.mjs'
import { Java } from '../../rig/java.mjs'
import { without } from '../../rig/peers.mjs'
import { ask } from '../../rig/wire.mjs'

const properties = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
  'config.providers': 'file',
  'config.providers.file.class': 'org.apache.kafka.common.config.provider.FileConfigProvider',
}

describe("Kafka's security tools", { skip: without('java') }, () => {
  /** @type {Awaited<ReturnType<typeof startCluster>>} */
  let cluster
  const java = new Java()

  before(async () => {
    cluster = await startCluster({ nodes: 1, properties })
  })
  after(async () => {
    await java.kill()
    await cluster?.stop()
  })

  const broker = () => ['--bootstrap-server', cluster.bootstrap]
  const controller = () => ['--bootstrap-controller', `127.0.0.1:${cluster.node(1).controllerPort}`]
  /** @param {'acls' | 'configs'} name @param {string[]} target @param {string} args separated by spaces */
  const run = async (name, target, args) => {
    const { status, out, err } = await java.tool(name, ...target, ...args.split(' '))
    assert.equal(status, 0, out + err)
    return out
  }
  /** A change reaches the broker shortly after the controller's response. @param {Parameters<typeof run>} call @param {RegExp} pattern */
  const shows = (call, pattern) => until(`${call[2]} shows ${pattern}`, async () => pattern.test(await run(...call)))

  for (const [via, target] of Object.entries({ broker, controller })) {
    test(`kafka-acls adds, lists and removes ACLs through a ${via}`, async () => {
      await run('acls', target(), '--add --allow-principal User:CN=a,O=b --producer --topic orders')
      await run(
        'acls',
        target(),
        '--add --deny-principal User:b --deny-host 10.0.0.1 --operation Read --topic ord --resource-pattern-type prefixed',
      )
      const matching = /** @type {const} */ (['acls', target(), '--list --topic orders --resource-pattern-type match'])
      await shows(
        [...matching],
        /name=ord, patternType=PREFIXED.*\s+\(principal=User:b, host=10\.0\.0\.1, operation=READ, permissionType=DENY\)/,
      )
      const literal = await run('acls', target(), '--list --topic orders')
      assert.equal(literal.match(/principal=User:CN=a,O=b/g)?.length, 3)
      assert.doesNotMatch(literal, /User:b/)
      await run('acls', target(), '--remove --force --topic orders --resource-pattern-type match')
      await shows([...matching], /^\s*$/)
    })
  }

  // Kafka's admin client refuses to send these requests to a controller.
  test('kafka-configs sets and deletes SCRAM credentials, and a controller describes them too', async () => {
    await run('configs', broker(), '--alter --user alice --add-config SCRAM-SHA-512=[iterations=8192,password=hunter2]')
    await shows(['configs', broker(), '--describe --user alice'], /SCRAM-SHA-512=iterations=8192/)
    const { results } = await ask(cluster.node(1).controllerPort, 'describeUserScramCredentials', 0, { users: null })
    assert.deepEqual(
      results.map((it) => [it.user, it.credentialInfos[0].iterations]),
      [['alice', 8192]],
    )
    await run('configs', broker(), '--alter --user alice --delete-config SCRAM-SHA-512')
    await shows(['configs', broker(), '--describe --user alice'], /^\s*$/)
  })

  test('kafka-configs sets, describes and deletes quotas of users, clients and addresses', async () => {
    const quotas = [
      ['--user a --client b', 'producer_byte_rate', /user-principal 'a', client-id 'b' are producer_byte_rate=7\.0/],
      ['--user-defaults', 'controller_mutation_rate', /the default user-principal are controller_mutation_rate=7\.0/],
      ['--client b', 'request_percentage', /client-id 'b' are request_percentage=7\.0/],
      ['--ip 10.0.0.1', 'connection_creation_rate', /ip '10\.0\.0\.1' are connection_creation_rate=7\.0/],
    ]
    for (const [entity, key, pattern] of quotas) {
      await run('configs', broker(), `--alter ${entity} --add-config ${key}=7`)
      await shows(['configs', broker(), `--describe ${entity}`], pattern)
      await run('configs', broker(), `--alter ${entity} --delete-config ${key}`)
      await shows(['configs', broker(), `--describe ${entity}`], /^\s*$/)
    }
  })

  const onlyOdradek = { skip: underTest !== 'odradek' }

  test('invalid describe requests get an error each', async () => {
    const describeQuotas = (/** @type {[string, number, string | null][]} */ ...parts) =>
      cluster.ask('describeClientQuotas', 1, {
        components: parts.map(([entityType, matchType, match]) => ({ entityType, matchType, match })),
        strict: false,
      })
    assert.match((await describeQuotas(['user', 0, null])).errorMessage, /MATCH_TYPE_EXACT/)
    assert.match((await describeQuotas(['user', 2, null], ['user', 1, null])).errorMessage, /more than once/)
    assert.match((await describeQuotas(['user', 2, null], ['ip', 2, null])).errorMessage, /IP filter component/)
    assert.match((await describeQuotas(['group', 2, null])).errorMessage, /Unsupported entity type/)
    const { results } = await cluster.ask('describeUserScramCredentials', 0, { users: [{ name: 'a' }, { name: 'a' }, { name: 'b' }] })
    assert.match(results[0].errorMessage, /same user twice/)
    assert.match(results[1].errorMessage, /does not exist: b/)
  })

  test('kafka-delegation-tokens fails with the reason', async () => {
    const empty = join(cluster.dataDir, 'empty.properties')
    writeFileSync(empty, '')
    const { status, out, err } = await java.tool('delegation-tokens', ...broker(), '--command-config', empty, '--describe')
    assert.notEqual(status, 0)
    assert.match(out + err, /Delegation Token requests are not allowed on PLAINTEXT/)
  })

  test('a dynamic configuration neither reads a file nor shows a password', onlyOdradek, async () => {
    const file = join(cluster.dataDir, 'secret.properties')
    writeFileSync(file, 'key=hunter2\n')
    const reference = `\${file:${file}:key}`
    const set = async (/** @type {string} */ name, /** @type {string} */ value) => {
      const resources = [{ resourceType: 4, resourceName: '1', configs: [{ name, configOperation: 0, value }] }]
      return (await cluster.ask('incrementalAlterConfigs', 1, { resources, validateOnly: false })).responses[0]
    }
    assert.equal((await set('log.retention.ms', reference)).errorMessage.includes(reference), true)
    assert.equal((await set('metric.reporters', reference)).errorCode, 0)
    assert.equal((await set('plugin.password', 'hunter2')).errorCode, 0)
    const jaas = await set('listener.name.other.plain.sasl.jaas.config', 'Module required password="hunter2";')
    const described = await run('configs', broker(), '--describe --broker 1 --all')
    assert.ok(described.includes(`metric.reporters=${reference}`))
    assert.match(described, /plugin\.password=null sensitive=true/)
    assert.doesNotMatch(described + jaas.errorMessage + readFileSync(cluster.node(1).logFile, 'utf8'), /hunter2/)
  })
})
