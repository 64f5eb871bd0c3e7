import { countBy } from '../../base/grouped.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { Handler } from './handlers.ts'

/** DescribeUserScramCredentials (50), version 0, on brokers and controllers. It returns mechanisms and iterations, never salts or keys. */
export function describeUserScramCredentialsHandler(image: () => ClusterImage): Handler<'describeUserScramCredentials'> {
  return ({ users }) => {
    const stored = new Map<string, { mechanism: number; iterations: number }[]>()
    for (const { name, mechanism, iterations } of image().security.scramCredentials())
      stored.getOrInsert(name, []).push({ mechanism, iterations })
    const names = users === null || users.length === 0 ? stored.keys() : users.map((it) => it.name)
    const timesNamed = countBy(names, (name) => name)
    const results = [...timesNamed].map(([user, times]) => {
      const failed = (errorCode: ErrorCode, text: string) => ({ user, errorCode, errorMessage: `${text}: ${user}`, credentialInfos: [] })
      if (times > 1)
        return failed(ErrorCode.DUPLICATE_RESOURCE, 'Cannot describe SCRAM credentials for the same user twice in a single request')
      const credentialInfos = stored.get(user)
      if (credentialInfos === undefined)
        return failed(ErrorCode.RESOURCE_NOT_FOUND, 'Attempt to describe a user credential that does not exist')
      return { user, errorCode: ErrorCode.NONE, errorMessage: '', credentialInfos }
    })
    return { errorCode: ErrorCode.NONE, errorMessage: '', results }
  }
}
