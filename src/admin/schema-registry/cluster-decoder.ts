import type { RecordDecoder } from '../../client/records/decoded-record.ts'
import { namesSchema } from '../../client/registry/wire-format.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { hasClusterRegistry } from './discovery.ts'

/** Calls `open` at the first record that names a schema, if the cluster runs a registry. Other records load no codec. */
export function lazyDecoder(client: AdminClient, open: () => Promise<RecordDecoder>): RecordDecoder {
  let decoder: RecordDecoder | null | undefined
  return {
    async *decode(records) {
      if (decoder === undefined && records.some(namesSchema)) decoder = (await hasClusterRegistry(client)) ? await open() : null
      yield* decoder?.decode(records) ?? [records]
    },
  }
}

/** Decodes with the cluster's own registry. The codec thread ends with `work`. */
export function withClusterDecoder<T>(client: AdminClient, work: (decoder: RecordDecoder) => Promise<T>): Promise<T> {
  const { clock } = client.ports
  const ended = new AbortController()
  const decoder = lazyDecoder(client, async () => {
    const [{ SchemaRegistry }, { clusterTransport }, { CodecWorker }] = await Promise.all([
      import('./schema-registry.ts'),
      import('../../client/registry/transports.ts'),
      import('./codec-worker.ts'),
    ])
    return new SchemaRegistry(clock, clusterTransport(client), new CodecWorker(clock, ended.signal))
  })
  return work(decoder).finally(() => ended.abort())
}
