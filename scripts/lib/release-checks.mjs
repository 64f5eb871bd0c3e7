// The conditions that a checkout must meet before `npm run release` builds it.
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

/** The files that repeat the version of package.json, and how to read it from each. Pure code cannot read package.json. */
const versionCopies = {
  'package-lock.json': (text) => [JSON.parse(text).version, JSON.parse(text).packages[''].version],
  'src/base/version.ts': (text) => [/version = '(.*)'/.exec(text)?.[1]],
  'deploy/helm/odradek/Chart.yaml': (text) => [/^version: (\S+)/m.exec(text)?.[1], /^appVersion: (\S+)/m.exec(text)?.[1]],
  'deploy/kubernetes/without-login/kustomization.yaml': (text) => [/newTag: (\S+)/.exec(text)?.[1]],
}

/** @param {string} checkout @returns {string} */
export const versionOf = (checkout) => JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8')).version

/** @param {string} checkout */
export function versionProblems(checkout) {
  const version = versionOf(checkout)
  return Object.entries(versionCopies)
    .filter(([name, read]) => read(readFileSync(join(checkout, name), 'utf8')).some((it) => it !== version))
    .map(([name]) => `${name}: set the version to ${version}, as in package.json`)
}

/** @param {string} checkout @param {string} version */
function changelogProblems(checkout, version) {
  const [, newest = '', previous = ''] = readFileSync(join(checkout, 'CHANGELOG.md'), 'utf8').split(/^## /m)
  const [heading, previousHeading] = [newest, previous].map((section) => section.split('\n')[0])
  if (heading !== version) return [`CHANGELOG.md: the first section must be "## ${version}", not "## ${heading}"`]
  if (version.localeCompare(previousHeading, 'en', { numeric: true }) <= 0)
    return [`CHANGELOG.md: ${version} must be higher than the previous release, ${previousHeading}`]
  return /^### Upgrade notes\n+[^#\n]/m.test(newest) ? [] : [`CHANGELOG.md: write the "### Upgrade notes" of ${version}`]
}

/** @param {string} checkout @param {string} version */
function gitProblems(checkout, version) {
  const git = (...args) => spawnSync('git', args, { cwd: checkout, encoding: 'utf8' })
  const commitOf = (name) => git('rev-parse', '--quiet', '--verify', `${name}^{commit}`).stdout
  const { status, stdout, stderr, error } = git('status', '--porcelain', '--untracked-files=normal')
  if (status !== 0) return [`a release needs git and a clone: ${error?.message ?? stderr.trim()}`]
  const problems = (stdout.match(/.+/g) ?? []).map((line) => `${line.slice(3)}: commit or discard this change`)
  if (!['', commitOf('HEAD')].includes(commitOf(`refs/tags/v${version}`)))
    problems.push(`another commit has the tag v${version}: raise the version`)
  return problems
}

/** One line for each reason not to release the checkout. @param {string} checkout */
export function releaseProblems(checkout) {
  const version = versionOf(checkout)
  if (!/^\d+\.\d+\.\d+$/.test(version)) return [`package.json: the version must be three numbers, such as 1.2.0, not ${version}`]
  return [...gitProblems(checkout, version), ...versionProblems(checkout), ...changelogProblems(checkout, version)]
}
