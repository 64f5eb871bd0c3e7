import type { SchemaAnalyzer } from '../broker/schema-registry/contract.ts'
import { canonicalForm, incompatibilities, resolvedForm, serializedForm } from '../schemas/analysis.ts'

/** Without a thread, whose timing a simulation cannot control. */
export const inlineAnalyzer: SchemaAnalyzer = {
  canonicalForm: (source, normalize, lenient) => Promise.resolve().then(() => canonicalForm(source, normalize, lenient)),
  incompatibilities: (reader, writer) => Promise.resolve().then(() => incompatibilities(reader, writer)),
  serializedForm: (source) => Promise.resolve().then(() => serializedForm(source)),
  resolvedForm: (source) => Promise.resolve().then(() => resolvedForm(source)),
}
