import { Slots } from '../../log/descriptors/slots.ts'

/**
 * For syncs and removals that go through the thread pool. Node has four threads for files and for looking up the names of hosts: a slow disk with many logs to sync must leave one to the
 * others, or a broker that cannot dial a new controller is taken for dead, and the controller beside it cannot sync its log.
 */
export const syncSlots = new Slots(3)

/** For checkpoints and directories that are opened to be synced: thousands of logs can ask at once, and each call holds a descriptor. */
export const openSlots = new Slots(6)
