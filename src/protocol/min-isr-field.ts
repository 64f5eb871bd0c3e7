import { PrivateField } from './private-field.ts'
import { int32 } from './schema.ts'

/** In a partition's result of AlterPartition, if it has eligible leader replicas: the `min.insync.replicas` that made them eligible. */
export const minIsrField = new PrivateField('MinIsr', { minIsr: int32('0+') })
