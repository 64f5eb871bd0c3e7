import type { NodeId } from '../../../base/units.ts'
import { redirectOf, sharesAddress } from '../../../metadata/redirect.ts'
import { isBrokerUnavailable } from '../../../network/client/admin-error.ts'
import { apis } from '../../../protocol/apis.ts'
import type { Redirect } from '../../../protocol/messages/redirects.ts'
import { oneAttempt } from '../sync/cluster-state.ts'
import { type LinkProblem, locally } from '../sync/problems.ts'
import type { SourceRound } from '../sync/round.ts'
import { alterRedirect, isOwn, pollMs, releaseSource, syncBroker } from './requests.ts'
import { routesOf, withBrokers } from './routes.ts'

const pollsMax = 80

/** The job of a link that was promoted with a redirect: it starts the source's steering, and keeps the source's routes current. */
export class SteerClients {
  private routesText = ''
  private routesId = ''

  async run(round: SourceRound): Promise<LinkProblem[]> {
    const { context, source } = round
    const stored = source.redirect
    if (stored === null || !isOwn(round, stored)) {
      const brokers = await Promise.all(source.brokers.map((it) => syncBroker(round, it)))
      if (brokers.every((it) => it.redirect === null || !isOwn(round, it.redirect))) await releaseSource(round)
      return []
    }
    const wanted = { ...stored, phase: 'steering', listeners: withBrokers(stored.listeners, context.view.image.brokers.all()) }
    if (!sharesAddress(stored, wanted)) {
      const detail =
        'The source redirects its clients to addresses that no broker of this cluster has. If this cluster is a copy, delete its link.'
      return [{ topic: '', problem: 'source-error', detail }]
    }
    const own = redirectOf(context.view.image)
    if (own?.phase === 'steering' && own.clusterId === source.clusterId) {
      // A backup of the source has brought back a redirect that a switch had ended.
      await alterRedirect(round, 'end-redirect', stored)
      return []
    }
    if (stored.phase !== 'steering' && !(await locally(awaitSwitch(round))))
      return [{ topic: '', problem: 'waiting', detail: "The redirect waits until this cluster's brokers accept writes." }]
    await this.sendRoutes(round, wanted)
    if (JSON.stringify(wanted) !== JSON.stringify(stored)) await alterRedirect(round, 'redirect', wanted)
    return []
  }

  private async sendRoutes(round: SourceRound, redirect: Redirect): Promise<void> {
    const routes = routesOf(round.context.view, redirect)
    const text = JSON.stringify(routes)
    if (text !== this.routesText) [this.routesText, this.routesId] = [text, round.client.randomUuid()]
    const { routesId } = this
    const send = async (broker: NodeId): Promise<void> => {
      if ((await syncBroker(round, broker, { routesId })).routesId !== routesId) await syncBroker(round, broker, { routesId, routes })
    }
    await Promise.all(round.source.brokers.map((it) => send(it).catch(ignoreUnavailable)))
  }
}

/** A broker that has yet to apply the switch would refuse a moved client's write with an error that is final. */
async function awaitSwitch({ context: { local }, link }: SourceRound): Promise<boolean> {
  const hasSwitched = async (broker: NodeId): Promise<boolean> => {
    for (let polls = 0; polls < pollsMax; polls += 1) {
      const { links } = await local.toBroker(broker, apis.describeMirrors, { topics: [] }, oneAttempt)
      if (links.some((it) => it.name === link.name && it.state === 'stopped')) return true
      await local.sleep(pollMs)
    }
    return false
  }
  const { brokers } = await local.metadata([])
  return !(await Promise.all(brokers.map((it) => hasSwitched(it.nodeId).catch(ignoreUnavailable)))).includes(false)
}

function ignoreUnavailable(error: unknown): null {
  if (isBrokerUnavailable(error)) return null
  throw error
}
