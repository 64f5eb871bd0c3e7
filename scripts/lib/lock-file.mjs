/**
 * The optional dependencies that the `packages` of a lock file name but lack.
 * @param {Record<string, any>} packages @returns {{ name: string, version: string, wantedBy: string }[]}
 */
export function missingPlatforms(packages) {
  return Object.entries(packages).flatMap(([wantedBy, entry]) =>
    Object.entries(entry.optionalDependencies ?? {})
      .filter(([name]) => packages[`node_modules/${name}`] === undefined && packages[`${wantedBy}/node_modules/${name}`] === undefined)
      .map(([name, version]) => ({ name, version: String(version), wantedBy })),
  )
}
