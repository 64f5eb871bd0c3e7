import type { Millis } from '../../../base/units.ts'
import type { QuotasImage } from '../../../metadata/quotas-image.ts'
import { ByteRate } from './byte-rate.ts'
import { type Quota, type QuotaKey, QuotaTable } from './quota-table.ts'
import { QuotaUsage } from './quota-usage.ts'
import { type QuotaWindow, SampledRate } from './sampled-rate.ts'
import { TokenBucket } from './token-bucket.ts'

/** A quota that applies to a client, with its usage. */
export interface MeteredQuota<Meter> extends Quota {
  readonly key: QuotaKey
  readonly meter: Meter
}

/** The configured values and the usage of one quota key (ClientQuotaManager). */
class QuotaManager<Meter> {
  private readonly key: QuotaKey
  private readonly usage: QuotaUsage<Meter>
  private table: QuotaTable | null = null

  constructor(key: QuotaKey, create: (bound: number) => Meter) {
    this.key = key
    this.usage = new QuotaUsage(create)
  }

  get isEnabled(): boolean {
    return this.table !== null
  }

  load(image: QuotasImage): void {
    const table = new QuotaTable(image, this.key)
    this.table = table.isEmpty ? null : table
    if (table.isEmpty) this.usage.clear()
  }

  ofClient(user: string, clientId: string, now: Millis): MeteredQuota<Meter> | undefined {
    return this.metered(this.table?.ofClient(user, clientId), now)
  }

  ofIp(address: string, now: Millis): MeteredQuota<Meter> | undefined {
    return this.metered(this.table?.ofIp(address), now)
  }

  private metered(quota: Quota | undefined, now: Millis): MeteredQuota<Meter> | undefined {
    return quota === undefined
      ? undefined
      : { key: this.key, bound: quota.bound, group: quota.group, meter: this.usage.meterOf(quota, now) }
  }
}

/** The client quotas of one broker or controller. Each node counts only its own traffic. */
export class ClientQuotas {
  readonly window: QuotaWindow
  readonly produce: QuotaManager<ByteRate>
  readonly fetch: QuotaManager<ByteRate>
  /** Counts hundredths of a second of handler time, so that the rate is a percentage. */
  readonly request: QuotaManager<SampledRate>
  readonly mutation: QuotaManager<TokenBucket>
  readonly connection: QuotaManager<SampledRate>
  private image: QuotasImage | null = null
  private revision = 0
  private hasRequestQuotas = false

  constructor(window: QuotaWindow, mutationWindow: QuotaWindow) {
    this.window = window
    this.produce = new QuotaManager('producer_byte_rate', (bound) => new ByteRate(bound, window))
    this.fetch = new QuotaManager('consumer_byte_rate', (bound) => new ByteRate(bound, window))
    this.request = new QuotaManager('request_percentage', () => new SampledRate(window))
    this.mutation = new QuotaManager('controller_mutation_rate', (bound) => new TokenBucket(bound, mutationWindow))
    this.connection = new QuotaManager('connection_creation_rate', () => new SampledRate(window))
  }

  /** Whether any quota can throttle a request. */
  get appliesToRequests(): boolean {
    return this.hasRequestQuotas
  }

  /** Reloads the quotas if they have changed since the last call. Usage is kept. */
  update(image: QuotasImage): void {
    if (image === this.image && image.revision === this.revision) return
    this.image = image
    this.revision = image.revision
    const ofRequests = [this.produce, this.fetch, this.request, this.mutation]
    for (const manager of [...ofRequests, this.connection]) manager.load(image)
    this.hasRequestQuotas = ofRequests.some((it) => it.isEnabled)
  }
}
