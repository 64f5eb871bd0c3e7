// The terms that both test networks share. `links.mjs` puts a proxy on each link, and `kernel-network.mjs` gives each node a virtual host.
//
// Both implement `block`, `lose`, `slow`, `reset`, `freeze`, `halfOpen` and `blockNew`. Delay and reordering need proxies; unplugging a
// host needs the kernel network.

/** The kinds of traffic: broker to broker, node to controller, and client to broker. */
export const planes = /** @type {const} */ (['broker', 'controller', 'client'])
/** @typedef {(typeof planes)[number]} Plane */

/** The host id of the clients. Nodes use their node ids. */
export const clientsHost = 0

/**
 * The traffic from one host to another, whichever opened the connection. `planes` defaults to all.
 * @typedef {{ from: number, to: number, planes?: readonly Plane[] }} Flow
 */

/** Ends a fault. @typedef {() => Promise<void>} Heal */
