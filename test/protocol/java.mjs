// Compiles and runs a single-file Java test program against Kafka's jars.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { classArchiveFlags, jarsDirectory, javac, root, shortLivedJvm } from '../rig/peers.mjs'

/**
 * @param {string} name the class name
 * @param {string[]} args
 * @param {string[]} lines the standard input
 * @param {string} [directory] the subdirectory of `test/` that has the source
 * @returns {string[]} the lines of standard output
 */
export function runJava(name, args, lines, directory = 'protocol') {
  const classes = mkdtempSync(join(tmpdir(), 'odradek-wire-'))
  const jars = join(jarsDirectory(), '*')
  try {
    javac(classes, jars, [join(root, 'test', directory, `${name}.java`)])
    const options = [...shortLivedJvm, ...classArchiveFlags, '-Xmx512m', '-cp', `${jars}${delimiter}${classes}`]
    const ran = spawnSync('java', [...options, name, ...args], { encoding: 'utf8', input: lines.join('\n'), maxBuffer: 1 << 30 })
    assert.equal(ran.status, 0, ran.stderr)
    return ran.stdout.trimEnd().split('\n')
  } finally {
    rmSync(classes, { recursive: true })
  }
}
