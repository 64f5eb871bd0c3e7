import assert from 'node:assert/strict'
import { evaluateHealth } from '../../../admin/health/evaluate.ts'
import { readHealthState } from '../../../admin/health/read-state.ts'
import { batchOf, createTopic, produceRaw, textsOf } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { ForeignWriter } from '../../../sim/zookeeper/foreign-writer.ts'
import type { ServerSettings } from '../../../sim/zookeeper/server-settings.ts'
import type { ClusterImage } from '../../image.ts'
import { canonical } from '../znodes/fixture.test.ts'
import { isControllerConfig } from '../znodes/salvage.ts'
import { configPath } from '../znodes/configs.ts'
import { imageRoots, paths, persistentPaths } from '../znodes/paths.ts'
import { storedLogIn } from '../znodes/stored-log.ts'
import { readBelow } from './znode-load.ts'

/** `failover`: the controller dies before it reads the write. `stopped`: no node runs, so none holds the metadata. */
export const timings = ['active', 'failover', 'stopped'] as const
export type Timing = (typeof timings)[number]

const properties = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
}
export const scramText = 'salt=c2FsdA==,stored_key=c3RvcmVk,server_key=c2VydmVy,iterations=4096'

/** Three nodes over a model ensemble. Topic `orders` has two partitions, a configuration, ACLs and records, and user `alice` exists. */
export class ForeignWorld {
  readonly world: ClusterWorld
  readonly tool: ForeignWriter
  private readonly acknowledged: string[] = []

  private constructor(seed: number, settings: Partial<ServerSettings>) {
    this.world = new ClusterWorld(3, seed, properties, { quorum: 'zookeeper', ensemble: { size: 1, settings } })
    this.tool = new ForeignWriter(this.world.clientPorts(), `${this.world.ensemble?.connect}/kafka`)
  }

  static async start(seed = 1, settings: Partial<ServerSettings> = {}): Promise<ForeignWorld> {
    const self = new ForeignWorld(seed, settings)
    const { world, tool } = self
    await world.startAll()
    await createTopic(world, 'orders', 3, { 'retention.ms': '-1', 'min.insync.replicas': '2' }, 2)
    await world.run(tool.configure('users/alice', { 'SCRAM-SHA-256': scramText, producer_byte_rate: '1000' }))
    await world.run(
      tool.setAcls('orders', [
        ['Allow', 'User:*', 'Read'],
        ['Deny', 'User:bob', 'Read'],
      ]),
    )
    await world.until(() => self.acls().length === 2 && world.image().security.scramCredential('alice', 1) !== undefined, 1_000)
    await self.check()
    return self
  }

  /** Lets the tool write, and waits until the cluster has reacted. */
  async write(timing: Timing, write: (tool: ForeignWriter) => Promise<unknown>): Promise<void> {
    const { world } = this
    const controller = world.activeController()
    assert.ok(controller !== null)
    const down = { active: [], failover: [controller], stopped: [...world.nodes.keys()] }[timing]
    for (const id of down) world.freeze(id)
    if (timing === 'stopped') await world.clock.advance(2_000)
    await world.run(write(this.tool))
    for (const id of down) world.kill(id)
    if (timing === 'failover') await world.until(() => world.activeController() !== null, 10_000)
    for (const id of down) world.start(id)
    await world.untilAllServe(20_000)
    await world.clock.advance(400)
  }

  /** Every node runs and has the same metadata, and `orders` accepts a record and has all earlier ones. */
  async check(): Promise<void> {
    const { world } = this
    await world.until(() => world.activeController() !== null && world.partition('orders', 0)?.isr.length === 3, 20_000)
    await world.clock.advance(100)
    const text = `record ${this.acknowledged.length}`
    const leader = world.leaderOf('orders', 0)
    assert.equal((await produceRaw(world, leader, { topic: 'orders', partition: 0 }, batchOf(text))).errorCode, 0, world.describe())
    this.acknowledged.push(text)
    assert.deepEqual(textsOf(world.recordsOf(leader, 'orders', 0)), this.acknowledged)
    await this.checkAgreement()
  }

  async checkAgreement(): Promise<void> {
    const { world } = this
    const images = () =>
      [...world.nodes.values()].flatMap(({ incarnation: it }) => (it === null ? [] : [it.controller.image, it.broker.metadata.image]))
    await world.until(() => new Set(images().map((it) => canonical(it.toRecords()).join())).size === 1, 5_000)
    assert.deepEqual(
      [...world.nodes.values()].map((it) => it.incarnation?.failure),
      [null, null, null],
    )
  }

  /** The znodes are again exactly what the controller wrote. */
  async checkZnodes(): Promise<void> {
    const tree = await this.world.run(readBelow(this.tool.zk, [...imageRoots, paths.clusterId]))
    for (const path of persistentPaths) {
      assert.notEqual(await this.text(path), null, path)
      tree.put(path, '')
    }
    assert.equal(storedLogIn((await this.text(paths.log)) ?? '').checksum, tree.checksum, this.world.describe())
  }

  text(path: string): Promise<string | null> {
    return this.world.run(this.tool.get(path))
  }

  /** The messages of `health`, once the replicas have caught up. */
  async problems(): Promise<readonly string[]> {
    const { world } = this
    const partitions = () => [...world.image().topics.all()].flatMap((it) => it.partitions)
    await world.until(() => partitions().every((it) => it?.isr.length === it?.replicas.length), 20_000)
    await world.clock.advance(50)
    const admin = world.admin()
    const { problems } = evaluateHealth(await world.run(readHealthState(admin)))
    admin.close()
    return problems.map((it) => `${it.kind}: ${it.message}`)
  }

  acls(): readonly string[] {
    const entries = [...this.world.image().security.accessControlEntries()]
    return entries.map((it) => `${it.permissionType === 2 ? 'Deny' : 'Allow'} ${it.principal} ${it.resourceName}`).sort()
  }

  /** The metadata that no failover changes. */
  settings(): object {
    const image: ClusterImage = this.world.image()
    const configs = [...image.configs.all()].filter((it) => !isControllerConfig(configPath(it)))
    return {
      topics: new Map([...image.topics.all()].map((it) => [it.name, [it.id, it.partitions.map((each) => each?.replicas)]])),
      configs: new Map(configs.map((it) => [configPath(it), new Map(image.configs.of(it.type, it.name))])),
      features: new Map(image.features.finalized),
      quotas: canonical(image.quotas.toRecords(image.metadataVersion)),
      users: [...image.security.scramCredentials()].map((it) => it.name),
      acls: this.acls(),
    }
  }

  logged(pattern: RegExp): readonly string[] {
    return this.world.lines.filter((line) => pattern.test(line))
  }
}
