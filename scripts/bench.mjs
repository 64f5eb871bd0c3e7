// npm run bench: benchmarks Odradek side by side with Apache Kafka (bench/). It needs an idle machine, Java 25, Kafka's jars (node
// scripts/peers.mjs) and up to 50 minutes.
//   npm run bench                             the main cases; writes .build/bench/benchmarks.md and benchmarks.svg
//   npm run bench -- --all                    every case, in up to two hours
//   npm run bench -- --quick                  a smoke test: a few short cases
//   npm run bench -- --only raw,java-1k       cases with these name prefixes; --list prints the names
//   npm run bench -- --rounds 5 --scale 0.5   the measured windows of each case (default 3); multiply every warm-up and measurement time
//   npm run bench -- --minutes 60             the time that the run may take; it limits the warm-ups only
//   npm run bench -- --systems odradek,DIR    any of odradek, kafka, the dist directory of another build, and bare (a no-op baseline)
//   npm run bench -- --again 2                repeat a disturbed measurement up to twice, and keep the least disturbed one
//   npm run bench -- --json FILE              the results file; an interrupted run resumes from it, and a later build repeats the --only cases
//   npm run bench -- --report FILE            write the report for a results file without running anything
//   --out FILE                                the path of the report; its chart goes into the same directory
// Exit status: 1 if a case failed, 64 for a usage error.
import { prepare } from './prepare.mjs'

if (process.env.ODRADEK_DIST === undefined) prepare()
const { bench } = await import('../bench/run.mjs')
try {
  process.exit(await bench(process.argv.slice(2)))
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n`)
  process.exit(1)
}
