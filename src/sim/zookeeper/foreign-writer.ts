import { parentOf } from '../../base/parent-path.ts'
import { ZooKeeperClient } from '../../metadata/zookeeper/client/client.ts'
import type { ZooKeeper, ZooKeeperOperation } from '../../metadata/zookeeper/client/zookeeper.ts'
import { readBelow } from '../../metadata/zookeeper/quorum/znode-load.ts'
import type { ZooKeeperPorts } from '../../metadata/zookeeper/client/options.ts'

/** Writes znodes as `zkCli` and Kafka's ZooKeeper-era tools do, in a session of its own. */
export class ForeignWriter {
  readonly zk: ZooKeeper

  constructor(ports: ZooKeeperPorts, connect: string) {
    this.zk = new ZooKeeperClient(ports, { connect, sessionTimeoutMs: 5_000 })
    this.zk.start({ onSession: () => {}, onWatch: () => {} })
  }

  /** Null if the znode does not exist. */
  async get(path: string): Promise<string | null> {
    await this.zk.sync(path)
    return (await this.zk.exists(path)) === null ? null : (await this.zk.get(path)).data.toString()
  }

  /** Sets the znode, or creates it and its parents. An object is written as JSON. */
  async put(path: string, content: string | object = ''): Promise<void> {
    const data = Buffer.from(typeof content === 'string' ? content : JSON.stringify(content))
    if ((await this.get(path)) !== null) {
      await this.zk.set(path, data, -1)
      return
    }
    const parent = parentOf(path)
    if (parent !== '/' && (await this.zk.exists(parent)) === null) await this.put(parent)
    await this.zk.create(path, data, 'persistent')
  }

  /** `deleteall`, which sends up to 1,000 deletions as one multi. */
  async deleteAll(...roots: readonly string[]): Promise<void> {
    await this.zk.sync('/')
    const found = [...(await readBelow(this.zk, roots)).entries()].reverse()
    await this.zk.multi(found.map(([path]): ZooKeeperOperation => ({ op: 'delete', path, version: -1 })))
  }

  /** `kafka-configs --zookeeper`. `entity` is a path below `/config`. Null deletes its znode. */
  async configure(entity: string, config: Readonly<Record<string, string>> | null): Promise<void> {
    await (config === null ? this.deleteAll(`/config/${entity}`) : this.put(`/config/${entity}`, { version: 1, config }))
    await this.notify('/config/changes/config_change_', JSON.stringify({ version: 2, entity_path: entity }))
  }

  /** `kafka-topics --zookeeper`, for a new topic or more partitions. */
  assign(topic: string, assignment: readonly (readonly number[])[]): Promise<void> {
    return this.put(`/brokers/topics/${topic}`, { version: 1, partitions: Object.fromEntries(assignment.entries()) })
  }

  /** `kafka-acls --authorizer-properties`, for a literal topic name. It deletes the znode with the last ACL. */
  async setAcls(topic: string, acls: readonly (readonly [permissionType: string, principal: string, operation: string])[]): Promise<void> {
    const path = `/kafka-acl/Topic/${topic}`
    const entries = acls.map(([permissionType, principal, operation]) => ({ principal, permissionType, operation, host: '*' }))
    await (entries.length === 0 ? this.deleteAll(path) : this.put(path, { version: 1, acls: entries }))
    await this.notify('/kafka-acl-changes/acl_changes_', `Topic:${topic}`)
  }

  private async notify(prefix: string, text: string): Promise<void> {
    await this.zk.create(prefix, Buffer.from(text), 'persistentSequential')
  }
}
