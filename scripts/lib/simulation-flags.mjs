/** Simulations run much code a few times each, so rarer collections and later optimization save CPU time. A seed keeps its digest. */
export const simulationFlags = [
  '--min-semi-space-size=32',
  '--initial-old-space-size=512',
  '--single-threaded-gc',
  '--no-flush-bytecode',
  '--invocation-count-for-maglev=1000',
  '--invocation-count-for-turbofan=30000',
]
