// npm run demo               kills a partition leader under load, and accounts for every record
// npm run demo -- --sites    redirects running clients to a mirror and back, kills a whole cluster, and accounts for every record
//
// The exit status is 0 if the demo's checks pass.
import { optionsOf } from './lib/options.mjs'
import { prepare } from './prepare.mjs'

const { sites } = optionsOf({ sites: { type: 'boolean' } })
if (process.env.ODRADEK_DIST === undefined) prepare()
// Imported late, because prepare() installs the clients in a fresh clone.
await (sites ? import('./lib/demo/sites.mjs') : import('./lib/demo/failover.mjs'))
