/** The running release. scripts/tidy.mjs compares it with package.json. */
export const version = '0.9.0'
