// A user's project, in which the manual's samples run.
import { mkdirSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { root } from '../../rig/peers.mjs'
import { temporaryDirectory } from '../../rig/processes.mjs'

/** @param {Record<string, string>} packages the directory of each package besides Odradek */
export function createProject(packages) {
  const project = temporaryDirectory('samples')
  for (const [name, directory] of Object.entries({ odradek: root, ...packages })) {
    const link = join(project, 'node_modules', name)
    mkdirSync(dirname(link), { recursive: true })
    symlinkSync(directory, link, 'junction')
  }
  return project
}

/** Replaces the default addresses of `odradek dev`. @param {string} text @param {readonly string[]} brokers */
export const withBrokers = (text, brokers) => text.replaceAll(/127\.0\.0\.1:(909[2-4])/g, (_, port) => brokers[port - 9092])
