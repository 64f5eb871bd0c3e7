/** False in the integration tier, which leaves out slow variants of a test. A file that uses this declares `@tier integration, full`. */
export const runsAllVariants = process.env.ODRADEK_TIER !== 'integration'
