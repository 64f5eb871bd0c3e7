// Builds results files for tests.

/** @param {string} name @param {string} system @param {number | null} value @param {object} [rest] */
export const measurement = (name, system, value, rest = {}) => ({
  name,
  system,
  round: 1,
  value,
  seconds: 1,
  strangers: 0,
  details: {},
  ...rest,
})

/** @param {...ReturnType<typeof measurement>} measured @returns {import('../../../bench/results.mjs').Results} */
export const resultsOf = (...measured) => ({
  format: 1,
  began: '2026-01-01T00:00:00.000Z',
  quick: false,
  rounds: 1,
  loadBefore: 0,
  machine: { processor: 'p', processors: 2, memoryGiB: 24, system: 'Linux' },
  versions: { odradek: '1', kafka: '2', node: '3', java: '4' },
  measured,
})
