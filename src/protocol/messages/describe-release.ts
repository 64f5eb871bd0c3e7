import { ErrorCode } from '../errors.ts'
import { bool, int16, int32, message, string, structs } from '../schema.ts'

const firstVersion = { versions: '0', flexible: '0+' } as const

/** Odradek's own API. ApiVersions does not carry the release, because it needs no login. */
export const describeReleaseRequest = message('DescribeReleaseRequest', 20_191, firstVersion, {
  /** Makes a broker ask the dedicated controllers, because clients cannot reach them. A controller ignores it. */
  includeControllers: bool('0+'),
})
export const describeReleaseResponse = message('DescribeReleaseResponse', 20_191, firstVersion, {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  release: string('0+'),
  controllers: structs('0+', {
    nodeId: int32('0+'),
    address: string('0+'),
    /** Why the broker could not ask this controller; otherwise null. */
    failure: string('0+', { nullable: '0+' }),
    /** Null if the controller does not report it. */
    release: string('0+', { nullable: '0+' }),
    /** The highest level of `metadata.version` that the controller supports, or -1. */
    metadataLevelMax: int16('0+'),
  }),
})

/** Combines a node's responses to DescribeRelease and ApiVersions. Either may be missing. */
export function releaseOf(
  described: { readonly errorCode: number; readonly release: string } | null,
  versions: { readonly supportedFeatures: readonly { readonly name: string; readonly maxVersion: number }[] } | null,
): { readonly release: string | null; readonly metadataLevelMax: number } {
  return {
    release: described?.errorCode === ErrorCode.NONE ? described.release : null,
    metadataLevelMax: versions?.supportedFeatures.find((it) => it.name === 'metadata.version')?.maxVersion ?? -1,
  }
}
