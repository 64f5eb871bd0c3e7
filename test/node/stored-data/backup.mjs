// The content of each backup format's fixture. generate-backup.mjs writes it, and backup.test.mjs expects it.
import { featureSettings } from './features.mjs'

export const backupSettings = { ...featureSettings, 'odradek.schema.registry.listener': ':8081' }
export const passphrase = 'the passphrase of the fixture'
/** The first backup has the first value, and the second has both. */
export const notes = ['first', 'second']
export const committed = { groupId: 'readers', topic: 'notes', offset: 1 }
