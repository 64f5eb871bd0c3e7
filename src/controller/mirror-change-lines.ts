import { quoted } from '../base/log-text.ts'
import type { ClusterImage } from '../metadata/image.ts'
import { linkKeyPrefix, linkOf, mirrorOf, parseLink, parseMirror, type TopicMirror, topicMirrorKey } from '../metadata/mirrors.ts'
import type { ConfigRecord } from '../metadata/records/configs.ts'
import { addressesOf, parseRedirect, redirectKey } from '../metadata/redirect.ts'

/** Describes a change of a link or of a topic's mirror state. `image` is the state before it. */
export function mirrorChangeLine({ resourceName: topic, name, value }: ConfigRecord, image: ClusterImage) {
  if (name.startsWith(linkKeyPrefix)) {
    const link = name.slice(linkKeyPrefix.length)
    return { event: 'mirror-link-changed', message: linkMessage(link, value, image), fields: { link } } as const
  }
  if (name === redirectKey) return { event: 'mirror-redirect-changed', message: redirectMessage(value), fields: {} } as const
  if (name !== topicMirrorKey) return null
  const mirror = value === null ? null : parseMirror(value)
  const [before, state] = [mirrorOf(image, topic)?.state ?? 'none', mirror?.state ?? 'none']
  if (before === state) return null
  const message = `Changed the mirror state of topic ${topic} from ${before} to ${state}${detailOf(mirror)}`
  return { event: 'mirror-state-changed', message, fields: { topic, link: mirror?.link ?? '', state } } as const
}

function redirectMessage(text: string | null): string {
  const redirect = text === null ? null : parseRedirect(text)
  if (redirect === null) return 'Ended the redirect of clients; this cluster serves them again'
  return `Redirecting clients to cluster ${quoted(redirect.clusterId)} at ${quoted(addressesOf(redirect).join())}: phase ${redirect.phase}`
}

function linkMessage(name: string, text: string | null, image: ClusterImage): string {
  const [before, after] = [linkOf(image, name), text === null ? null : parseLink(text)]
  if (after === null) return `Deleted link ${name}`
  if (before === null) return `Created link ${name} from cluster ${quoted(after.sourceClusterId)}`
  return before.state === after.state
    ? `Changed the settings of link ${name}`
    : `Changed link ${name} from ${before.state} to ${after.state}`
}

function detailOf(mirror: TopicMirror | null): string {
  if (mirror?.state === 'failed') return `: ${quoted(`${mirror.problem}: ${mirror.detail}`)}`
  if (mirror?.state === 'fenced') return ` for ${quoted(mirror.fencedBy)}`
  return mirror?.state === 'stopped' ? `, with promotion epoch ${mirror.promotionEpoch}` : ''
}
