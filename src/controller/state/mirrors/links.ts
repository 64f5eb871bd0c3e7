// Creates, updates and deletes links.
import { compileRegex, isInvalid } from '../../../base/regex.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { isSwitched, linkKeyPrefix, linkOf, linksOf, linkText, type MirrorLink, mirrorOf } from '../../../metadata/mirrors.ts'
import { noPromotion, promotionSettings } from '../../../metadata/promotions.ts'
import { leaveProducerIdRange } from '../cluster/producer-ids.ts'
import type { ControllerRequest } from '../commands.ts'
import { done, type Outcome, refused } from '../outcome.ts'
import type { ControllerState, RecordBatch } from '../state.ts'
import { unsupportedNodeRefusal } from './node-support.ts'
import { maybeEndRedirect } from './redirect.ts'

/** Together these keep the cluster defaults within one znode. */
const linksMax = 32
const linkBytesMax = 16_000
/** Within the cache of compiled regexes. */
const patternsMax = 100
const validName = /^[a-zA-Z0-9][\w.-]{0,63}$/
const nameRule = "1 to 64 letters, digits, '.', '_' and '-', starting with a letter or digit"

export function unknownLink(name: string): Outcome {
  return refused('RESOURCE_NOT_FOUND', `Link '${name}' does not exist.`)
}

/** `create` and `update`. */
export function saveLink(state: ControllerState, request: ControllerRequest<'alterMirror'>, out: RecordBatch): Outcome {
  const { image } = state
  const { operation, link: name, settings } = request
  if (settings === null) return refused('INVALID_REQUEST', "The link's settings are missing.")
  const existing = linkOf(image, name)
  const link: MirrorLink = {
    ...settings,
    ...promotionSettings(existing ?? noPromotion),
    name,
    state: existing?.state ?? 'active',
    fencesSource: existing?.fencesSource ?? false,
  }
  const problem = sourceProblem(state, link, existing) ?? settingsProblem(link)
  if (problem !== null) return refused('INVALID_REQUEST', problem)
  if (existing === null) {
    if (operation === 'update') return unknownLink(name)
    if (linksOf(image).length >= linksMax) return refused('POLICY_VIOLATION', `A cluster has at most ${linksMax} links.`)
    const refusal = unsupportedNodeRefusal(image)
    if (refusal !== null) return refusal
  } else if (operation === 'create' && linkText(link) !== linkText(existing)) {
    return refused('DUPLICATE_RESOURCE', `Link '${name}' exists with other settings. Update it, or choose another name.`)
  }
  if (!leaveProducerIdRange(state, request.sourceNextProducerId, out))
    return refused('INVALID_REQUEST', "No range of producer ids is left above the source's.")
  writeLink(image, name, link, out)
  return done
}

function sourceProblem({ settings }: ControllerState, link: MirrorLink, existing: MirrorLink | null): string | null {
  const { sourceClusterId: id } = link
  if (link.bootstrapServers.length === 0) return "A link needs the source's bootstrap servers."
  if (!/^[ -~]{1,255}$/.test(id)) return "A link needs the source's cluster id."
  if (id === settings.clusterId) return 'The source is this cluster. A cluster cannot mirror itself.'
  if (existing !== null && id !== existing.sourceClusterId)
    return `Link '${link.name}' follows cluster ${existing.sourceClusterId}, not ${id}. Create a link with another name.`
  return null
}

function settingsProblem(link: MirrorLink): string | null {
  if (!validName.test(link.name)) return `A link's name has ${nameRule}.`
  if (link.credentials !== '' && !validName.test(link.credentials)) return `The name of the credentials has ${nameRule}.`
  if (!Number.isSafeInteger(link.bytesPerSecond) || link.bytesPerSecond < 0) return 'The throttle must be between 0 and 2^53 - 1.'
  if (link.topics.length === 0) return 'A link needs a topic pattern.'
  const patterns = [...link.topics, ...link.excludedTopics, ...link.groups]
  if (patterns.length > patternsMax || Buffer.byteLength(linkText(link)) > linkBytesMax)
    return `A link has at most ${patternsMax} patterns and ${linkBytesMax} bytes of settings. Use wider patterns.`
  const invalid = patterns.map(compileRegex).find(isInvalid)
  return invalid === undefined ? null : `Invalid regular expression '${invalid.expression}': ${invalid.description}.`
}

export function deleteLink(image: ClusterImage, name: string, out: RecordBatch): Outcome {
  const topics = dependentTopics(image, name)
  if (topics.length > 0)
    return refused(
      'INVALID_REQUEST',
      `Link '${name}' still has mirror topics. Promote, fail over or delete them first: ${topics.join(', ')}`,
    )
  writeLink(image, name, null, out)
  return done
}

/** The link's topics that have not been switched. */
export function dependentTopics(image: ClusterImage, link: string): string[] {
  return [...image.topics.names()].filter((name) => {
    const mirror = mirrorOf(image, name)
    return mirror?.link === link && !isSwitched(mirror)
  })
}

export function promotingTopics(image: ClusterImage, link: string): string[] {
  return dependentTopics(image, link).filter((name) => mirrorOf(image, name)?.state === 'promoting')
}

export function writeLink(image: ClusterImage, linkName: string, link: MirrorLink | null, out: RecordBatch): void {
  const name = linkKeyPrefix + linkName
  if (link !== null) maybeEndRedirect(image, link, out)
  const value = link === null ? null : linkText({ ...link, fencesSource: link.fencesSource && link.state === 'stopped' })
  if (value !== (image.configs.clusterDefaults().get(name) ?? null))
    out.add('config', { resourceType: ResourceType.BROKER, resourceName: '', name, value })
}

/** Ends the promotion of a link if the current decision switches its last topics. */
export function stopPromotedLink(image: ClusterImage, link: MirrorLink, switched: ReadonlySet<string>, out: RecordBatch): void {
  if (link.state === 'promoting' && dependentTopics(image, link.name).every((name) => switched.has(name)))
    writeLink(image, link.name, { ...link, state: 'stopped' }, out)
}
