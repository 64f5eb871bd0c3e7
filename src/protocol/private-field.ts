import { privateTags } from './private-tags.ts'
import type { Fields, Tagged } from './schema.ts'
import { TaggedField, withTag } from './tagged-field.ts'

/** A field of nodes and tools. Those of `odradek/client` pass `bundledTags` to `TaggedField`, so that a bundle has no other tags. */
export class PrivateField<F extends Fields> extends TaggedField<F, keyof typeof privateTags> {
  constructor(name: keyof typeof privateTags, fields: F) {
    super(privateTags, name, fields)
  }

  isIn({ unknownTags }: Tagged): boolean {
    return unknownTags?.some((it) => it.tag === this.tag) === true
  }

  /** Like `write`, with the encoded field of `source`. Returns `others` if `source` has none. */
  copy(source: Tagged, others: Tagged): Tagged {
    const own = source.unknownTags?.find((it) => it.tag === this.tag)
    return own === undefined ? others : withTag(own, others)
  }
}
