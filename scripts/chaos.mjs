// npm run chaos: injects faults into real processes, one scenario at a time, then checks and measures what the clients observed
// (test/system/chaos).
//   npm run chaos                                     every scenario once
//   npm run chaos -- --scenarios kill,pause-leader    scenarios with these name prefixes
//   npm run chaos -- --rounds 30                      each scenario 30 times
//   npm run chaos -- --hours 2                        repeat in random order for two hours
//   npm run chaos -- --weather mixed --minutes 30     one random fault every 30 s on one cluster: kills, stops or mixed
//   npm run chaos -- --list                           list the scenarios, and the prerequisites that this machine lacks
//   --witness java,franz    also run stock producers, consumers and group members, and check their histories
//   --network kernel        run each node in its own network namespace (needs root), in every scenario that supports it
//   --quorum zookeeper      use a real ZooKeeper ensemble; --scenarios ensemble injects faults into it
//   --seed N --patience X (multiply time limits by X) --json FILE --keep (also keep the event logs of passing rounds)
// A failed round leaves its event log, the client history and the node logs in .build/chaos.
// Exit status: 1 if a guarantee was violated (acknowledged records, order, offsets), 2 if only a time limit was exceeded.
import { prepare } from './prepare.mjs'

if (process.env.ODRADEK_DIST === undefined) prepare()
const args = process.argv.slice(2)
const at = args.indexOf('--quorum')
if (at !== -1) {
  const [, quorum] = args.splice(at, 2)
  if (quorum !== 'kraft' && quorum !== 'zookeeper') {
    process.stderr.write('--quorum takes kraft or zookeeper\n')
    process.exit(64)
  }
  process.env.ODRADEK_QUORUM = quorum
}
// Imported late, because its modules read ODRADEK_QUORUM when they load.
const { campaign } = await import('../test/system/chaos/campaign.mjs')
process.exit(await campaign(args))
