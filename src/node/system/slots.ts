import { Slots } from '../../log/descriptors/slots.ts'

/**
 * Limits syncs and deletions in the thread pool. Node has four threads for file I/O and DNS lookups, and a slow disk with many logs to sync
 * must leave one free. Otherwise the broker cannot connect to a new controller and is fenced, and the local controller cannot sync its log.
 */
export const syncSlots = new Slots(3)

/** For checkpoints and directories that are opened to be synced: thousands of logs can ask at once, and each call holds a descriptor. */
export const openSlots = new Slots(6)
