import { lazyDecoder } from '../../admin/schema-registry/cluster-decoder.ts'
import type { RecordDecoder } from '../../client/records/decoded-record.ts'
import type { Context } from './context.ts'
import type { DecodeFlags } from './schemas.ts'

/** Without a flag, it uses the cluster's own registry. */
export async function decoderFor(context: Context, flags: DecodeFlags): Promise<RecordDecoder | undefined> {
  const open = async () => (await import('./schemas.ts')).openDecoder(context, flags)
  if (flags.decode === true) return open()
  return flags.decode === false || context.namesSchemaRegistry ? undefined : lazyDecoder(context.client, open)
}
