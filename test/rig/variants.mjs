/**
 * False in the integration tier, which leaves out slow variants of a test. A file that uses this must be listed as `againInFull` in
 * scripts/test-tiers.mjs.
 */
export const runsAllVariants = process.env.ODRADEK_TIER !== 'integration'
