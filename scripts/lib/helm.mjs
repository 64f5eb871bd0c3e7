import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { root, userCache } from './paths.mjs'

const installedByCi = join(userCache, 'odradek-ci/helm/bin/helm')

/** The Helm that .ci/run installs, or else the one on PATH. */
export const helmProgram = existsSync(installedByCi) ? installedByCi : 'helm'

export const chartDirectory = join(root, 'deploy/helm/odradek')
