// A scenario is data: the role layout (../layout.mjs), a schedule of faults (../faults.mjs), and limits on the outage that clients may see.
//
// `outageMs` limits the longest time for which a partition acknowledges no write, from the first fault until recovery. `commitMs` is the
// limit for offset commits, if it is higher. For a fault that removes the majority, the limit is the fault's duration plus a margin.
// `elections: 0` forbids any change of leader or controller. The limits apply to an idle machine; `--patience 3` triples them.

/** @typedef {import('../faults.mjs').Fault} Fault */
/** @typedef {{ atMs?: number, forMs?: number, fault: Fault }} Step */
/**
 * @typedef {{
 *   name: string,
 *   about: string,
 *   layout: import('../layout.mjs').Layout,
 *   steps: readonly Step[],
 *   outageMs: number,
 *   commitMs?: number,
 *   elections?: 0,
 *   recoveryMs?: number,
 *   mayLogErrors?: boolean,
 *   network?: 'proxies' | 'kernel',
 * }} Scenario
 * `recoveryMs` limits the time from the end of the last fault until all ISRs are full. `mayLogErrors` allows ERROR lines in the nodes'
 * logs. `network` names the required network (../network-model.mjs) if the faults do not imply it.
 */

/** Covers detecting a dead process, moving leadership, and the client's retry. */
export const killMs = 1000
/** For silent failures. Covers the broker session timeout (1.3 s), an election if the controller also failed, and the steps of `killMs`. */
export const silentFailureMs = 3000
export const stopMs = 500

/** @param {Fault['name']} name @param {Fault['target']} target @param {Record<string, any>} [params] @returns {Fault} */
export const fault = (name, target, params) => (params === undefined ? { name, target } : { name, target, params })

/** A schedule with a single fault. @param {Fault} it @param {number} forMs @returns {Step[]} */
export const once = (it, forMs) => [{ forMs, fault: it }]
