// The manual's generators are a private package in site/, so that a build or a test of the product does not download them.
import { join } from 'node:path'
import { root } from './paths.mjs'
import { maybeInstallTools } from './tool-packages.mjs'

export const siteDirectory = join(root, 'site')

export function installSiteTools() {
  maybeInstallTools(siteDirectory, 'the generators of the manual')
}
