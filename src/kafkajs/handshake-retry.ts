// kafkajs counts a new connection as usable before it knows the broker's versions. A concurrent call then fails without a retry.
import { setTimeout as sleep } from 'node:timers/promises'

const retryMs = 50
const retriesMax = 40

/** The failed attempt has sent nothing, and kafkajs has taken its sequence numbers back. So the repeated call stores no record twice. */
export async function retryDuringHandshake<T>(call: () => Promise<T>): Promise<T> {
  for (let retries = 0; ; retries += 1) {
    try {
      return await call()
    } catch (error) {
      if (retries === retriesMax || !Error.isError(error) || error.message !== 'Broker not connected') throw error
    }
    await sleep(retryMs)
  }
}
