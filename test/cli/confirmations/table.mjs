// Every action that destroys stored data. NAME stands for the resource, and an interface without an entry does not offer the action.
//
// A row has:
// - `data`: `create` makes the resource empty, `add` writes to it, and `left` counts the data that the action has spared. `counts` are
//   the amounts before and after the preview. `placeOf` runs the commands somewhere else than on the shared node.
// - `outcome`: 'spares' if the action takes only the counted data, 'refuses' if it takes none after the count has risen, and 'keeps' if
//   no flag lets it take any. `unchanging` replaces it with the reason why no data can arrive after a preview.
// - `command`, `route`, `method` and `page`: the action in a terminal, the HTTP API, the Node API and the console.
// - `refusal`: the error of a command that ends instead of asking again.
// - `flags`: a script needs all of them. Default: --yes.
import { actions as failures } from './failures.mjs'
import { actions as files } from './files.mjs'
import { actions as hosts } from './hosts.mjs'
import { actions as sites } from './sites.mjs'
import { actions as topics } from './topics.mjs'

export const defaultCounts = [4, 20]

export const actions = { ...topics, ...files, ...sites, ...failures, ...hosts }

/** They ask, but change only access, certificates, feature levels, members, owners or the places of replicas. */
export const harmlessCommands = `acl delete, user create, user delete, tls renew, recover directory, cluster feature upgrade,
  cluster feature downgrade, cluster quorum remove, cluster quorum unregister, node drain, node remove, rebalance apply,
  rebalance cancel, mirror unfence, mirror delete, tiering take-over`.split(/,\s+/)

export const harmlessRoutes = ['cancelReassignments', 'removeLeftoverThrottle', 'deleteUser', 'logOut']
