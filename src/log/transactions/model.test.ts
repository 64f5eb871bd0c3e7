import { test } from 'node:test'
import { DiskError } from '../../base/ports.ts'
import { Prng } from '../../base/prng.ts'
import type { Offset } from '../../base/units.ts'
import { LogWorld } from '../../sim/log-world.ts'
import { tryToClean } from '../compaction/fixture.test.ts'
import type { PartitionLog } from '../partition-log.ts'
import { now, TransactionModel } from './fixture.test.ts'

const directory = 'logs/t-0'
const seeds = Number(process.env['SEEDS'] ?? 6)

/** One log under random operations. With `removesData`, they include compaction and the deletion of old segments. */
class Scenario {
  readonly world: LogWorld
  readonly model: TransactionModel
  private readonly prng: Prng
  private readonly removesData: boolean
  /** Records below this offset are flushed and never truncated, so they may be compacted or deleted. */
  private committed: Offset = 0
  private logStartOffset: Offset = 0
  private cleanedOffset: Offset | null = null

  constructor(seed: number, removesData: boolean) {
    this.prng = new Prng(seed)
    this.removesData = removesData
    this.world = new LogWorld({ segmentBytes: 900, cleanupCompact: removesData, deleteRetentionMs: 10 })
    this.model = new TransactionModel(this.prng)
  }

  open(cleanShutdown = false): Promise<PartitionLog> {
    return this.world.open({ cleanShutdown, logStartOffset: this.logStartOffset, cleanedOffset: this.cleanedOffset })
  }

  /** Runs one operation, which a crash may interrupt at any disk change. */
  async step(log: PartitionLog): Promise<PartitionLog> {
    const { prng, world } = this
    const crashes = prng.chance(0.2)
    if (!crashes && prng.chance(0.2)) return this.restart(log)
    if (crashes) world.disk.crashAfter(prng.between(1, 25))
    try {
      await this.operate(log)
      if (!crashes) return log
    } catch (error) {
      if (!crashes || !(error instanceof DiskError)) throw error
    }
    if (prng.chance(0.5)) world.disk.kill()
    else world.disk.crash(prng)
    return this.open()
  }

  private async operate(log: PartitionLog): Promise<void> {
    const { prng, world } = this
    const choice = prng.below(this.removesData ? 10 : 7)
    if (choice < 3) for (let i = prng.below(20); i >= 0; i--) this.model.write(log)
    else if (choice === 3) await this.truncate(log)
    else if (choice === 4) log.roll(now)
    else if (choice === 5) await this.model.check(log, !this.removesData)
    else if (choice === 6) await this.commit(log)
    else if (choice === 7) {
      this.logStartOffset = Math.min(this.committed, log.logStartOffset + prng.below(15))
      log.advanceLogStartOffset(this.logStartOffset)
    } else {
      await this.commit(log)
      world.clock.now += 20
      await tryToClean(world, log, {}, this.committed)
      this.cleanedOffset = log.cleanedOffset
    }
  }

  /** The flush keeps a power loss from restoring batches whose events the model has replaced. */
  private async truncate(log: PartitionLog): Promise<void> {
    log.truncateTo(Math.max(this.committed, log.logEndOffset - this.prng.below(25)))
    await log.flush()
  }

  private async commit(log: PartitionLog): Promise<void> {
    await log.flush()
    this.world.recoveryPoint = log.recoveryPoint
    this.committed = log.logEndOffset
    log.onHighWatermark(this.committed)
  }

  /** Shuts down cleanly, and may damage a derived file meanwhile. */
  private async restart(log: PartitionLog): Promise<PartitionLog> {
    const { prng, world } = this
    await log.close()
    world.recoveryPoint = log.recoveryPoint
    const names = world.disk.list(directory).filter((name) => /\.(txnindex|txnchecksum|snapshot)$/.test(name))
    for (const name of names.filter(() => prng.chance(0.15))) {
      const path = `${directory}/${name}`
      const file = world.disk.fileAt(path)
      const damage = prng.below(3)
      if (damage === 0 || file === undefined || file.size === 0) world.disk.remove(path)
      else if (damage === 1) file.dropTail(Math.max(0, file.size - prng.pick([1, 34])))
      else file.corrupt(prng.below(file.size), Buffer.from([0x55]))
    }
    return this.open(true)
  }
}

for (const removesData of [false, true]) {
  const operations = removesData ? 'compaction, deletion' : 'appends, rolls'
  test(`read_committed results match the history under ${operations}, truncations, crashes and damaged files`, async () => {
    for (let seed = 1; seed <= seeds; seed++) {
      const scenario = new Scenario(seed, removesData)
      try {
        let log = await scenario.open()
        for (let i = 0; i < 60; i++) log = await scenario.step(log)
        await scenario.model.check(log, !removesData)
      } catch (error) {
        throw new Error(`seed ${seed} failed`, { cause: error })
      }
    }
  })
}
