// The commands' part in moving clients between sites. See docs/decisions/0144-redirects.md.
import type { Millis } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import type { SourceAddress } from '../../protocol/messages/mirrors.ts'
import { awaitViews } from './links.ts'
import { alterMirror, inspectSource } from './requests.ts'

const steeringMsMax: Millis = 15_000

/** On the destination, after its promotion: waits until the source sends its clients here. */
export async function awaitSteering(client: AdminClient, source: SourceAddress): Promise<void> {
  const readObstacle = () =>
    inspectSource(client, source).then(
      ({ redirectPhase }) => (redirectPhase === 'steering' ? null : 'See "odradek mirror describe".'),
      (error: unknown) => {
        if (error instanceof AdminError && error.code !== 'CANCELLED') return error.message
        throw error
      },
    )
  const obstacle = await client.retrying({ timeoutMs: steeringMsMax }, readObstacle, (it) => it !== null)
  if (obstacle !== null)
    throw new AdminError('REQUEST_TIMED_OUT', `This cluster accepts writes, but the source does not redirect its clients yet. ${obstacle}`)
}

/** On a source: serves clients again. */
export async function endRedirect(client: AdminClient): Promise<void> {
  await alterMirror(client, { operation: 'end-redirect', link: '', topics: [] })
  await awaitViews(client, (view) => !view.redirect)
}
