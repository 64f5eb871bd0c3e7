import { int16, int32, message, string } from '../schema.ts'

export const unregisterControllerRequest = message(
  'UnregisterControllerRequest',
  94,
  { versions: '0', flexible: '0+' },
  {
    controllerId: int32('0+'),
  },
)

export const unregisterControllerResponse = message(
  'UnregisterControllerResponse',
  94,
  { versions: '0', flexible: '0+' },
  {
    throttleTimeMs: int32('0+'),
    errorCode: int16('0+'),
    errorMessage: string('0+', { nullable: '0+' }),
  },
)
