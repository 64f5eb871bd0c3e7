// @tier integration
// @needs only-cpu
import { test } from 'node:test'
import { simulateSlowQuorum, type SlowQuorumOptions } from './slow-quorum.ts'

const endings = ['kill', 'freeze', 'resign'] as const
let seed = 0

async function simulate(fault: SlowQuorumOptions['fault'], delayMs: number, voters: number, sets: readonly number[]): Promise<void> {
  for (const slow of sets) {
    seed += 1
    await simulateSlowQuorum({ seed, fault, delayMs, voters, slow, leaderEnds: endings[seed % endings.length] ?? 'kill' })
  }
}

for (const syncMs of [300, 1_500, 5_000]) {
  test(`an election ends with fsyncs of ${syncMs} ms on any set of three voters`, () => simulate('disk', syncMs, 3, [1, 2, 3, 4, 5, 6, 7]))

  test(`an election ends with fsyncs of ${syncMs} ms on some or all of five voters`, () =>
    simulate('disk', syncMs, 5, [0b00110, 0b11100, 0b11111]))
}

test('an election ends while voters pause for up to 1.5 s at a time', () => simulate('cpu', 1_500, 3, [0b010, 0b110, 0b111]))

test('an election ends over links with round trips of up to 800 ms', async () => {
  for (const voters of [3, 5]) await simulate('link', 400, voters, [2 ** voters - 1])
})
