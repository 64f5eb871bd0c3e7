import { int16, int32, message, string } from '../schema.ts'

const firstVersion = { versions: '0', flexible: '0+' } as const

/** Odradek's own API. ApiVersions does not carry the release, because it needs no login. */
export const describeReleaseRequest = message('DescribeReleaseRequest', 20_191, firstVersion, {})
export const describeReleaseResponse = message('DescribeReleaseResponse', 20_191, firstVersion, {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  release: string('0+'),
})
