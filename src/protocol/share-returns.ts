import { PrivateField } from './private-field.ts'
import { bool } from './schema.ts'

/** In ShareAcknowledge: the released records never ran, so they use no delivery attempt and get no back-off. */
export const unstartedField = new PrivateField('UnstartedRecords', {})

/** In a ShareFetch response: the broker has retry back-off, and knows `unstartedField`. */
export const queueFeaturesField = new PrivateField('QueueFeatures', {
  /** The group has `share.auto.offset.reset=earliest`. A worker with only READ cannot describe that setting. */
  startsAtEarliest: bool('0+'),
})
