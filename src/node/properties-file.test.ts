// @needs own-process
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import type { ServerConfig } from '../config/server-config.ts'
import { exitCodes, StartProblem } from './exit-codes.ts'
import { loadServerConfig } from './server-properties.ts'
import { escapeProperty } from '../cli/dev/secure-files.ts'

const root = mkdtempSync(join(tmpdir(), 'odradek-properties-file-'))
const path = join(root, 'server.properties')
after(() => rmSync(root, { recursive: true }))

const standard = [
  'process.roles=broker,controller',
  'node.id=7',
  'controller.quorum.voters=7@localhost:9093',
  'listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093',
  'controller.listener.names=CONTROLLER',
  'log.dirs=logs',
]

/** The standard file, with `line` in place of line `number`. Line 7 is an additional line. */
function withLine(number: number, line: string): string {
  return [...standard.slice(0, number - 1), line, ...standard.slice(number), ''].join('\n')
}

function load(content: string | Buffer): { readonly config: ServerConfig; readonly warnings: string } {
  writeFileSync(path, content)
  const warnings: string[] = []
  const config = loadServerConfig(path, [], { write: (_level, _event, message) => warnings.push(message) })
  return { config, warnings: warnings.join('\n') }
}

function refusal(content: string | Buffer): string {
  try {
    load(content)
  } catch (error) {
    assert.ok(error instanceof StartProblem)
    assert.equal(error.exitCode, exitCodes.usage)
    return error.message
  }
  return assert.fail('the file was accepted')
}

describe('encodings', () => {
  const text = withLine(6, 'log.dirs=bücher')
  const utf16 = (content: string): Buffer => Buffer.from(content.replaceAll('\n', '\r\n'), 'utf16le')

  test('UTF-8 and UTF-16 are read alike, with or without a byte order mark', () => {
    for (const content of [text, `\ufeff${text}`]) {
      for (const bytes of [Buffer.from(content), utf16(content), utf16(content).swap16()]) {
        const { config, warnings } = load(bytes)
        assert.deepEqual([config.logDirs, config.processRoles, warnings], [['bücher'], ['broker', 'controller'], ''])
      }
    }
  })

  test('a line that is not UTF-8 is ISO-8859-1, and the warning shows the result', () => {
    const { config, warnings } = load(Buffer.from(text, 'latin1'))
    assert.deepEqual(config.logDirs, ['bücher'])
    assert.match(warnings, /server\.properties:6: log\.dirs is not valid UTF-8.*'bücher'.*another encoding/)
    assert.match(load(Buffer.from(withLine(6, 'log.dirs=\xc8\xd5\xd6\xbe'), 'latin1')).warnings, /:6: .*save it as UTF-8/)
  })

  test('a comment in another encoding does not change a UTF-8 path', () => {
    const { config, warnings } = load(Buffer.concat([Buffer.from('# größe\n', 'latin1'), Buffer.from(text)]))
    assert.deepEqual([config.logDirs, warnings], [['bücher'], ''])
  })

  test('a directory that was formatted under another decoding stays in use', () => {
    const format = (name: string): void => {
      mkdirSync(join(root, name))
      writeFileSync(join(root, name, 'meta.properties'), '')
    }
    const latin1 = Buffer.from(withLine(6, `log.dirs=${escapeProperty(root)}/aü`), 'latin1')
    format('a\ufffd')
    assert.deepEqual(load(latin1).config.logDirs, [`${root}/a\ufffd`])
    assert.match(load(latin1).warnings, /:6: log\.dirs is taken as .* holds this node's data/)
    format('aü')
    assert.deepEqual(load(latin1).config.logDirs, [`${root}/aü`])
    format('bÃ¼')
    assert.deepEqual(load(withLine(6, `log.dirs=${escapeProperty(root)}/bü`)).config.logDirs, [`${root}/bÃ¼`])
  })

  test('UTF-32, and UTF-16 appended to UTF-8, are named', () => {
    assert.match(refusal(Buffer.from(Uint32Array.from(`\ufeff${text}`, (it) => it.charCodeAt(0)).buffer)), /UTF-32/)
    assert.match(load(Buffer.concat([Buffer.from(text), utf16('num.partitions=2\n')])).warnings, /:7: .*UTF-16/)
  })
})

describe('a mistake that leaves the file valid is named, and the value stays literal', () => {
  const cases: readonly (readonly [written: string, directories: readonly string[], cause: RegExp])[] = [
    ['logs # on the SSD', ['logs # on the SSD'], /inline comment/],
    ['logs # one, two', ['logs # one', 'two'], /inline comment/],
    ['logs // fast', ['logs // fast'], /inline comment/],
    ['"logs"', ['"logs"'], /quotes/],
    ["'a','b'", ["'a'", "'b'"], /quotes/],
    ['“logs”', ['“logs”'], /quotes/],
    ['logs;', ['logs;'], /semicolon/],
    ['/a /b', ['/a /b'], /separate entries with commas/],
    ['a，b', ['a，b'], /full-width character \(U\+FF0C\)/],
    ['logs\u200b', ['logs\u200b'], /'logs\\u200B'.*invisible character/],
    ['l\u043egs', ['l\u043egs'], /Cyrillic letter \(U\+043E\)/],
    ['a,~/logs', ['a', '~/logs'], /tilde is not expanded/],
    ['$HOME/logs', ['$HOME/logs'], /\$HOME literally/],
    ['D:\\data\\topics', ['D:data\topics'], /backslash.*'D:data\\u0009opics'/],
    ['logs\\\nnum.partitions=2', ['logsnum.partitions=2'], /ends with a backslash.*num\.partitions/],
  ]
  for (const [written, directories, cause] of cases) {
    test(JSON.stringify(written), () => {
      const { config, warnings } = load(withLine(6, `log.dirs=${written}`))
      assert.deepEqual(config.logDirs, directories)
      assert.match(warnings, /^.+server\.properties:6: log\.dirs [^\n]+$/)
      assert.match(warnings, cause)
    })
  }

  test('ordinary paths get no warning', () => {
    for (const written of ['/my data/kafka', 'D\\:\\\\data', '/данные/日志', "/o'brien", '/a~1', 'caf\\u00e9', '/a,\\\n  /b'])
      assert.equal(load(withLine(6, `log.dirs=${written}`)).warnings, '', written)
  })

  test('a key with a no-break space is ignored, as in Kafka', () => {
    const { config, warnings } = load(withLine(7, '\u00a0log.retention.ms\u00a0=\u00a05'))
    assert.equal(config.topicDefaults.retentionMs, 604_800_000)
    assert.match(warnings, /^.+:7: \\u00A0log\.retention\.ms\\u00A0 is not recognized.*no-break space \(U\+00A0\)[^\n]+$/)
  })

  test('a password is never shown', () => {
    const digest = 'zookeeper.set.acl=true\nodradek.zookeeper.digest.username=u\nodradek.zookeeper.digest.password="s3cr\\et\xe9" # x'
    const { warnings } = load(Buffer.from([standard[1], ...standard.slice(3), 'zookeeper.connect=zk:2181', digest].join('\n'), 'latin1'))
    assert.match(warnings, /backslash[^]*UTF-8[^]*comment.*quotes/)
    assert.doesNotMatch(warnings, /s3cr/)
  })
})

describe('a mistake that makes the file invalid is the only error', () => {
  const cases: readonly (readonly [line: number, written: string, cause: RegExp])[] = [
    [1, 'process.roles="broker,controller"', /quotes/],
    [1, '\u200bprocess.roles=broker,controller', /U\+200B/],
    [2, 'node.id=7 # first node', /inline comment/],
    [2, 'node.id=7#first', /inline comment/],
    [2, 'node.id="7" # first', /comment.*quotes/],
    [2, 'node.id＝7', /U\+FF1D/],
    [2, 'node.id=７', /U\+FF17/],
    [2, 'node.id=seven', /Not a number/],
    [4, 'listeners=PLAINTEXT://localhost:9092 CONTROLLER://localhost:9093', /commas/],
    [5, 'controller.listener.names=CONTROLLER # internal', /inline comment/],
    [6, 'log.dirs=logs,', /empty entry/],
    [6, 'log.dirs=E:\\upload', /backslash before 'u'/],
    [7, 'log.retention.ms=\u20131', /dash \(U\+2013\)/],
    [7, 'num.io.threads=8 ; per disk', /inline comment/],
  ]
  for (const [line, written, cause] of cases) {
    test(JSON.stringify(written), () => {
      const message = refusal(withLine(line, written))
      assert.match(message, new RegExp(`^Invalid configuration:\n  .+server\\.properties:${line}: [^\n]+$`))
      assert.match(message, cause)
    })
  }

  test('independent errors are listed in one message', () => {
    const message = refusal(`${withLine(2, 'node.id=7 # x')}authorizer.class.name=a.B\nmetadata.log.dir=\\usr\nnum.partitions=0`)
    assert.deepEqual(message.match(/(?<=properties:)\d+/g), ['2', '7', '8', '9'])
  })
})
