import { mirrorFamilies } from '../../base/metrics/families/mirrors.ts'
import type { MetricWriter } from '../../base/metrics/writer.ts'
import { linksOf } from '../../metadata/mirrors.ts'
import { accessOf } from '../../network/server/authorization/access.ts'
import type { RequestContext } from '../../network/server/handlers.ts'
import type { appendRestoredRequest, describeMirrorsRequest, inspectMirrorSourceRequest } from '../../protocol/messages/mirrors.ts'
import type { Message } from '../../protocol/schema.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import { appendRestored } from './append-restored.ts'
import { describeMirrors } from './describe-mirrors.ts'
import type { MirrorDeps, MirrorManager } from './mirror-manager.ts'
import { mirrorStateOf } from '../replicas/features/replica-features.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'options' | 'identity' | 'view'>

export interface MirroringModule {
  readonly MirrorManager: typeof MirrorManager
}

/** The part of mirroring that every broker has. It loads the rest when a link exists or a source is inspected. */
export class MirrorService {
  private readonly context: Context
  private readonly deps: MirrorDeps
  private readonly preloaded: MirroringModule | undefined
  private manager: MirrorManager | null = null
  private loading: Promise<MirrorManager> | null = null
  private isStopped = false

  constructor(context: Context, deps: MirrorDeps, preloaded?: MirroringModule) {
    this.context = context
    this.deps = deps
    this.preloaded = preloaded
  }

  start(): void {
    this.context.view.subscribe(() => this.onMetadataChanged())
    this.onMetadataChanged()
  }

  stop(): void {
    this.isStopped = true
    this.manager?.stop()
  }

  onPartitionChanged(partition: HostedPartition): void {
    this.manager?.onPartitionChanged(partition)
  }

  describe(request: Message<typeof describeMirrorsRequest>, sender: RequestContext): ReturnType<typeof describeMirrors> {
    return describeMirrors(request, accessOf(sender), this.context.view.image, this.deps.hosted, this.manager)
  }

  async inspect(request: Message<typeof inspectMirrorSourceRequest>): Promise<Awaited<ReturnType<MirrorManager['inspect']>>> {
    return (await (this.loading ??= this.load())).inspect(request)
  }

  appendRestored(request: Message<typeof appendRestoredRequest>): ReturnType<typeof appendRestored> {
    return appendRestored(request, this.context.ports, this.deps)
  }

  collectMetrics(writer: MetricWriter): void {
    let fenced = 0
    for (const it of this.deps.hosted.all()) if (mirrorStateOf(it)?.state === 'fenced' && it.isLeader) fenced += 1
    if (fenced > 0) writer.add(mirrorFamilies.fencedPartitions, fenced)
    this.manager?.collectMetrics(writer)
  }

  private onMetadataChanged(): void {
    const { view, ports } = this.context
    this.manager?.scheduleReconcile()
    if (this.loading !== null || linksOf(view.image).length === 0) return
    this.loading = this.load()
    this.loading.catch((error: unknown) => {
      this.loading = null
      ports.containedErrors.report('task', 'Mirroring did not start; the next metadata change retries it', error)
    })
  }

  private async load(): Promise<MirrorManager> {
    const { MirrorManager } = this.preloaded ?? (await import('./mirror-manager.ts'))
    this.manager = new MirrorManager(this.context, this.deps)
    if (this.isStopped) this.manager.stop()
    this.manager.scheduleReconcile()
    return this.manager
  }
}
