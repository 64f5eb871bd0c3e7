/** The file that marks a formatted directory. */
export const metaPropertiesName = 'meta.properties'
