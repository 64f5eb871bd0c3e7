import { int16, int32, int8, message, string, structs } from '../schema.ts'

export const createAclsRequest = message(
  'CreateAclsRequest',
  30,
  { versions: '1-3', flexible: '2+' },
  {
    creations: structs('0+', {
      resourceType: int8('0+'),
      resourceName: string('0+'),
      resourcePatternType: int8('1+', { default: 3 }),
      principal: string('0+'),
      host: string('0+'),
      operation: int8('0+'),
      permissionType: int8('0+'),
    }),
  },
)

export const createAclsResponse = message(
  'CreateAclsResponse',
  30,
  { versions: '1-3', flexible: '2+' },
  {
    throttleTimeMs: int32('0+'),
    results: structs('0+', {
      errorCode: int16('0+'),
      errorMessage: string('0+', { nullable: '0+' }),
    }),
  },
)
